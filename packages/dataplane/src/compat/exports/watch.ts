/** Keeps the control client's `watch` from release 0.1. */
import type { Observation } from "../../plan/contract/plan.ts";

/** @deprecated The ids of the services and peers whose state has changed. Compare the results of `observe`. */
export interface ObservedChange {
  readonly services: readonly string[];
  readonly peers: readonly string[];
}

export interface Watching {
  /** @deprecated Call `observe` instead. This method polls it twice a second, until the connection ends. */
  watch(listener: (change: ObservedChange) => void): Promise<void>;
}

const WATCH_EVERY_MS = 500;

/** The parts of the control client that `watch` needs. */
interface Observed {
  observe(): Promise<Observation>;
  onClose(listener: () => void): unknown;
}

export function withWatch<Client extends Observed>(client: Client): Client & Watching {
  return { ...client, watch: (listener) => watch(client, listener) };
}

async function watch(client: Observed, listener: (change: ObservedChange) => void): Promise<void> {
  let before = statesOf(await client.observe());
  const compare = (observation: Observation): void => {
    const after = statesOf(observation);
    const change = { services: changed(before.services, after.services), peers: changed(before.peers, after.peers) };
    before = after;
    if (change.services.length + change.peers.length > 0) listener(change);
  };
  // Ignore errors: `onClose` reports a lost connection.
  const timer = setInterval(() => client.observe().then(compare, () => {}), WATCH_EVERY_MS);
  client.onClose(() => clearInterval(timer));
}

function statesOf({ services, peers }: Observation) {
  return {
    services: new Map(services.map((one) => [one.service_id, `${one.role} ${one.state} ${one.reason}`])),
    peers: new Map(peers.map((one) => [one.peer_id, `${one.links_open} ${one.tunnel?.handshake_at === undefined}`])),
  };
}

function changed(before: ReadonlyMap<string, string>, after: ReadonlyMap<string, string>): string[] {
  return [...new Set([...before.keys(), ...after.keys()])].filter((id) => before.get(id) !== after.get(id));
}
