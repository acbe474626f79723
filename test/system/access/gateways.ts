/** Real data planes whose plans are derived from networks and rules, as their agents would derive them. */

import { setTimeout as sleep } from "node:timers/promises";
import type { PeerId } from "@arctic/core";
import { Access, type Network, type Rule } from "@arctic/core/access";
import type { DataplaneClient, PlanService } from "@arctic/dataplane";
import { dataplanesOn, startCluster } from "@arctic/testkit/cluster/cluster.ts";
import { PEER_A, PEER_B, PEER_C, planOf, planPeer } from "@arctic/testkit/dataplanes/plans.ts";
import type { Child, World } from "@arctic/testkit/hosts/world.ts";
import { planFromAccess } from "../../../packages/controlplane/src/host-plan/plan-from-access.ts";
import { serviceMatches, withServiceMatches } from "../../../packages/controlplane/src/host-plan/service-matches.ts";
import { namedIn, type ServiceTerms } from "../../../packages/controlplane/src/records/service-openings.ts";

export const PEERS = { a: PEER_A, b: PEER_B, c: PEER_C } as const satisfies Record<string, PeerId>;
export type Gateway = keyof typeof PEERS;
const ALL = ["a", "b", "c"] as const;

export interface Gateways {
  client(host: Gateway): DataplaneClient;
  process(host: Gateway): Child;
  /** Applies the plans, and waits until their services are active. */
  apply(networks: readonly Network[], rules: readonly Rule[], options?: ApplyOptions): Promise<void>;
  close(): void;
}

interface ApplyOptions {
  /** The hosts that get the new plan. The other hosts keep their current plans. */
  readonly only?: readonly Gateway[];
  readonly services?: Partial<Record<Gateway, readonly PlanService[]>>;
  /** If present, the services carry only what a service with these terms may carry. */
  readonly terms?: ServiceTerms;
  /** Whether a rule that allows ping to a network includes its gateways, as in a new cluster. */
  readonly pingsGateways?: boolean;
}

/** @param addresses the address at which one host reaches another, keyed by both names: `ab` is for a to reach b. */
export async function startGateways(world: World, addresses: Readonly<Record<string, string>>): Promise<Gateways> {
  const cluster = await startCluster<Gateway>({
    world,
    gateways: dataplanesOn(ALL, { flags: ["--denial-log", "on"] }),
  });
  const started = await Promise.all(
    ALL.map(async (host) => ({ client: cluster.dataplane(host), identity: await cluster.dataplane(host).identity() })),
  );
  const at = (host: Gateway) => started[ALL.indexOf(host)] as (typeof started)[number];
  const applyAt = async (host: Gateway, access: Access, { pingsGateways = false, terms, ...options }: ApplyOptions) => {
    const others = ALL.filter((other) => addresses[host + other] !== undefined);
    const peers = others.map((other) =>
      planPeer(PEERS[other], other, [addresses[host + other] ?? ""], at(other).identity),
    );
    const derived = planFromAccess(access, PEERS[host], undefined, [], { pingsGateways });
    const services = derived.services.filter(({ peer_id }) => peers.some((peer) => peer.peer_id === peer_id));
    const matches = terms && serviceMatches(terms, namedIn({ access }));
    const more = (options.services?.[host] ?? []).map((one) => ({
      ...one,
      ...(matches && { is_limited: true as const }),
    }));
    const matchesByService = new Map(more.map(({ service_id }) => [service_id, matches ?? []]));
    await at(host).client.apply({
      ...planOf(PEERS[host], peers, [...services, ...more]),
      ...(derived.access && { access: withServiceMatches(derived.access, matchesByService) }),
    });
  };
  return {
    client: (host) => at(host).client,
    process: (host) => cluster.process(host, "arctic-dataplane"),
    apply: async (networks, rules, { only, ...options } = {}) => {
      const access = new Access(networks, rules);
      await Promise.all((only ?? ALL).map((host) => applyAt(host, access, options)));
      if (only === undefined) await Promise.all(started.map(({ client }) => untilActive(client)));
    },
    close: () => cluster.close(),
  };
}

async function untilActive(client: DataplaneClient): Promise<void> {
  const endsAt = performance.now() + 100_000;
  for (;;) {
    const waiting = (await client.observe()).services.filter(({ state }) => state !== "active");
    if (waiting.length === 0) return;
    if (performance.now() > endsAt) throw new Error(`not active: ${waiting.map(({ reason }) => reason).join("; ")}`);
    await sleep(200);
  }
}

export const network = (
  name: string,
  cidr: string,
  hosts: readonly Gateway[],
  more: Partial<Network> = {},
): Network => ({
  name,
  cidr,
  peer_ids: hosts.map((host) => PEERS[host]),
  groups: [],
  masquerade: false,
  ...more,
});

export const rule = (from: string, to: string, ports?: string): Rule => ({
  name: `${from}-${to}`,
  from: [from],
  to: [to],
  ports: ports?.split(","),
});
