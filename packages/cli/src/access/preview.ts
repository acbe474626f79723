/** Tells the operator which access a change opens and closes, and which rules it breaks. */
import { type Preview, previewOf } from "@arctic/planner";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

const SHOWN = 10;

/** @param after `undefined` if the network is deleted */
export function warnOfEffects(
  now: Parameters<typeof previewOf>[0],
  name: string,
  after: Parameters<typeof previewOf>[1]["network"],
): void {
  const { closes, broken } = previewOf(now, { replacedNetwork: name, network: after });
  sayPaths("closes", closes);
  for (const text of broken) say(oneLine(`Warning: ${text}`));
}

/** Says which access a change to a server, a domain or the delegation opens and closes. */
export function sayEffects(...change: Parameters<typeof previewOf>): Preview {
  const preview = previewOf(...change);
  sayPaths("opens", preview.opens);
  sayPaths("closes", preview.closes);
  return preview;
}

function sayPaths(verb: string, paths: readonly string[]): void {
  for (const text of paths.slice(0, SHOWN)) say(oneLine(`This ${verb} ${text}`));
  if (paths.length > SHOWN) say(`This ${verb} ${paths.length - SHOWN} more paths.`);
}
