/** The sentences in which the CLI and the dashboard show the effects of a change, beyond its access. Pure. */

import type { ChangeEffects } from "@arctic/client/schema";

const MAX_NAMES = 10;

export function effectWarnings({ broken, locked_out, outdated_files, rerouted = [] }: ChangeEffects): string[] {
  const locked = locked_out.map(({ device, person }) => (person === undefined ? device : `${device} (${person})`));
  const byReason = Map.groupBy(outdated_files, ({ reason }) => reason);
  return [
    ...(locked.length === 0 ? [] : [`This locks out ${shortNames(locked)}.`]),
    ...rerouted.map(({ text, is_cut }) => (is_cut ? `Warning: ${text}` : `Note: ${text}.`)),
    ...broken.map((text) => `Warning: ${text}`),
    ...[...byReason].map(([reason, files]) =>
      outdatedFileText(
        files.map(({ device }) => device),
        reason,
      ),
    ),
  ];
}

export function outdatedFileText(devices: readonly string[], reason: string): string {
  return `Warning: outdated file for ${shortNames(devices.toSorted())}: ${reason}.`;
}

export function shortNames(names: readonly string[]): string {
  return (
    names.slice(0, MAX_NAMES).join(", ") + (names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : "")
  );
}
