/** Tells the operator what a change will do, before any command makes it. */

import {
  ApiError,
  type ChangeEffects,
  type Client,
  type PolicyChange,
  type RouteInput,
  type Service,
} from "@arctic/client";
import { compact, type PlannedService } from "@arctic/client/schema";
import { effectsBetween, effectWarnings, FUTURE_PEER, type Opening, resourceOf } from "@arctic/controlplane";
import * as Flags from "@oclif/core/flags";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

const SHOWN = 10;
const SHOWN_IN_PLAN = 50;

export const dryRunFlags = {
  "dry-run": Flags.boolean({ summary: "Show what the change would do, without applying it." }),
};

/** Lets the agent check the changes, and returns their effects. Throws the agent's refusal. */
export async function effectsOf(
  client: Client,
  changes: readonly PolicyChange[],
  services: readonly PlannedService[] = [],
): Promise<ChangeEffects> {
  return (await client.checkChanges(changes, { joining: [FUTURE_PEER], services })).effects;
}

/**
 * Warns of the gateways that keep access open until they get a change. Between two gateways, one is enough to refuse a
 * connection, but a gateway alone decides between its devices and its own networks.
 */
export async function warnOfAbsentGateways(client: Client): Promise<void> {
  const absent = (await client.allPeers().catch(() => [])).filter(({ is_down }) => is_down);
  if (absent.length === 0) return;
  const devices = await client.allDevices().catch(() => []);
  for (const { id, name } of absent)
    if (absent.length > 1 || devices.some(({ peer_id }) => peer_id === id))
      say(oneLine(`Warning: the gateway ${name} is down, and enforces this change only when it receives it.`));
}

/** The effects of a single command. */
export function effectLines(all: ChangeEffects): string[] {
  const linesOf = (verb: string, paths: readonly string[]) => [
    ...paths.slice(0, SHOWN).map((text) => `This ${verb} ${text}`),
    ...(paths.length > SHOWN
      ? [`This ${verb} ${all.is_truncated ? "at least " : ""}${paths.length - SHOWN} more paths.`]
      : []),
  ];
  return [...linesOf("opens", all.opens), ...linesOf("closes", all.closes), ...effectWarnings(all)].map(oneLine);
}

/** Says what a change of a service opens and closes, and returns that. An absent service opens nothing. */
export function sayServiceEffects(before: Opening | undefined, after: Opening | undefined): ChangeEffects {
  const effects = effectsBetween(before, after);
  for (const line of effectLines(effects)) say(line);
  return effects;
}

/** Says what these routes would open and close in place of a service's own. A refusal is left to the change itself. */
export async function sayRouteEffects(client: Client, service: Service, routes: readonly RouteInput[]): Promise<void> {
  const { name, source_peer_id, target_peer_id, requires_interface, follows_rules } = service;
  const terms = { name, source_peer_id, target_peer_id, requires_interface, follows_rules };
  const after = await client.checkService({ ...terms, routes: routes.map(compact) }).catch((error: unknown) => {
    if (!(error instanceof ApiError)) throw error;
    return service;
  });
  sayServiceEffects(service, after);
}

/** The effects below the numbered steps of a plan. */
export function planEffectLines(all: ChangeEffects): string[] {
  const linesOf = (verb: string, paths: readonly string[]) => {
    const more = paths.length - SHOWN_IN_PLAN;
    const rest = all.is_truncated ? `at least ${more} more` : `${more} more, which --json lists`;
    return [...paths.slice(0, SHOWN_IN_PLAN), ...(more > 0 ? [rest] : [])].map(
      (text) => `     ${verb.padEnd(6)} ${text}`,
    );
  };
  return [
    ...linesOf("opens", all.opens),
    ...linesOf("closes", all.closes),
    ...effectWarnings(all).map((text) => `  !  ${oneLine(text)}`),
  ];
}

/** Whether the changes cut access that they do not name. A rule names its access, and a deletion or a lock names its item. */
export function cutsUnnamed(
  changes: readonly PolicyChange[],
  { closes, locked_out, rerouted = [] }: ChangeEffects,
): boolean {
  const namesItsCut = ({ type, value }: PolicyChange) => type === "rule" || value === null || resourceOf(type)?.isLock;
  if (rerouted.some(({ is_cut }) => is_cut)) return true;
  return closes.length + locked_out.length > 0 && !changes.every(namesItsCut);
}
