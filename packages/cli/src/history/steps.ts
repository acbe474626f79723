/** The steps by which a rollback, or the replacement of a host, changes the configuration. */

import {
  ApiError,
  type Client,
  type CreateService,
  differencesOf,
  type NetworkInput,
  type Peer,
  type RuleInput,
  type Service,
  settingsText,
  type UpdatePeer,
  type UpdateService,
} from "@arctic/agent/client";
import { putRule } from "../access/changes.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { failureFromClient } from "../session/client-failure.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";
import type { Settings, Subject } from "./configuration.ts";

/** Creates a subject if there is no `present` one, and deletes it if nothing is `wanted`. */
export interface Step {
  readonly type: string;
  readonly present?: Subject | undefined;
  readonly wanted?: Settings | undefined;
}

export interface Plan {
  readonly steps: readonly Step[];
  /** What the steps leave out, and why. */
  readonly notes: readonly string[];
}

export interface Outcome {
  readonly done: readonly string[];
  /** The steps for peers that cannot be reached. */
  readonly skipped: readonly string[];
}

/** Rules name networks, and a peer that becomes internal takes no further requests. */
const ORDER = [
  ...["delete rule", "delete network", "delete service"],
  ...["change network", "create network", "change rule", "create rule"],
  ...["change service", "create service", "change peer"],
];

/** The steps that change something, in an order that the agents accept. */
export function inOrder(steps: readonly Step[]): Step[] {
  const deleted = steps.filter((step) => kindOf(step) === "delete network").map(({ present }) => present?.id);
  const namesDeleted = ({ settings }: Subject) =>
    [settings.from, settings.to].flat().some((name) => deleted.includes(name as string));
  return steps
    .filter(({ present, wanted }) =>
      present && wanted ? differencesOf(present.settings, wanted, String).length > 0 : (present ?? wanted),
    )
    .flatMap((step) => {
      const { type, present, wanted } = step;
      const isInTheWay = type === "rule" && present && wanted && namesDeleted(present);
      return isInTheWay
        ? [
            { type, present },
            { type, wanted },
          ]
        : step;
    })
    .sort((a, b) => ORDER.indexOf(kindOf(a)) - ORDER.indexOf(kindOf(b)));
}

function kindOf({ type, present, wanted }: Step): string {
  return `${present === undefined ? "create" : wanted === undefined ? "delete" : "change"} ${type}`;
}

/** One line for a step, with what it changes. */
export function stepText(step: Step, peers: readonly Peer[]): string {
  const nameOf = (text: string) => peers.find(({ id }) => id === text)?.name || text;
  const [before, after] = [step.present?.settings, step.wanted];
  const details = before && after ? differencesOf(before, after, nameOf) : settingsText(before ?? after ?? {}, nameOf);
  return oneLine(`${kindOf(step)} ${(before ?? after)?.name}: ${details.join(", ")}`);
}

/**
 * Carries out the steps. Each fails if its subject has changed since it was read. Throws a Failure that lists the steps made.
 * @param again the command that continues after a failure
 */
export async function carryOut(
  client: Client,
  steps: readonly Step[],
  peers: readonly Peer[],
  again: string,
): Promise<Outcome> {
  const done: string[] = [];
  const skipped: string[] = [];
  for (const step of steps) {
    const text = stepText(step, peers);
    try {
      await send(client.ifMatch(step.present?.etag), step);
      done.push(text);
      say(`  ✓  ${text}`);
    } catch (error) {
      say(`  ✗  ${text}`);
      if (error instanceof ApiError && error.code === "PEER_UNREACHABLE") skipped.push(text);
      else throw failureAfter(error, done, `${done.length} of ${steps.length} steps were made. To continue: ${again}`);
    }
  }
  if (skipped.length > 0) {
    say(`The steps marked ✗ need a peer that cannot be reached. When it is back, run: ${again}`);
    process.exitCode = EXIT.partial;
  }
  return { done, skipped };
}

function failureAfter(error: unknown, done: readonly string[], next: string): unknown {
  const failure = failureFromClient(error);
  if (!(failure instanceof Failure)) return failure;
  return new Failure(failure.exitCode, failure.code, failure.message, { next, details: { done } });
}

function send(client: Client, { type, present, wanted }: Step): Promise<unknown> {
  const id = present?.id ?? String(wanted?.name);
  if (type === "peer") return client.updatePeer(id as Peer["id"], peerChange(present?.settings ?? {}, wanted ?? {}));
  if (type === "service") {
    if (wanted === undefined) return client.deleteService(id as Service["id"]);
    if (present === undefined) return client.ifNew().createService(wanted as CreateService);
    return client.updateService(id as Service["id"], changedFields(present.settings, wanted) as UpdateService);
  }
  if (wanted === undefined) return type === "network" ? client.deleteNetwork(id) : client.deleteRule(id);
  const { name: _, ...body } = wanted;
  const writer = present === undefined ? client.ifNew() : client;
  return type === "network" ? writer.putNetwork(id, body as NetworkInput) : putRule(writer, id, body as RuleInput);
}

function peerChange(present: Settings, wanted: Settings): UpdatePeer {
  const { role, ...rest } = changedFields(present, wanted);
  return (role === undefined ? rest : { ...rest, entry: { role } }) as UpdatePeer;
}

/** A field that is no longer wanted becomes `null`. */
function changedFields(present: Settings, wanted: Settings): Settings {
  const fields = Object.keys({ ...present, ...wanted });
  const changed = fields.filter((field) => JSON.stringify(present[field]) !== JSON.stringify(wanted[field]));
  return Object.fromEntries(changed.map((field) => [field, wanted[field] ?? null]));
}
