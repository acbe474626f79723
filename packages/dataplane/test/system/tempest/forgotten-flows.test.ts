/** Like a router, a gateway picks up a tunnelled TCP connection that it has forgotten, if a rule allows the packet. */
import { fileURLToPath } from "node:url";
import type { NetworkPlan } from "@arctic/dataplane";
import { afterAll, beforeAll, expect, test } from "vitest";
import { describeUnlessMissing } from "../../../../../test/support/needs.ts";
import { type Pair, startPair } from "../support/pair.ts";
import { PEER_A, PEER_B, planOf, planPeer, SERVICE_LAN, SERVICE_ROUTED, service } from "../support/plans.ts";
import { missingForWorld } from "../support/world.ts";

const SCRIPT = fileURLToPath(new URL("./forgotten-flow.py", import.meta.url));
const LANS = { a: "10.71.1.0/24", b: "10.71.3.0/24" };

/** Both networks may reach each other. Only the server's port bypasses the proxy. */
function withRules(plan: NetworkPlan, host: "a" | "b"): NetworkPlan {
  const isClientSite = host === "a";
  const leg = (id: string, isEntry: boolean, source_cidr: string, dest_cidr: string) =>
    service(id, isEntry ? "entry" : "exit", isClientSite ? PEER_B : PEER_A, {
      is_filtered: true,
      fully_transparent: true,
      routes: [{ route_id: 1, priority: 1, source_cidr, dest_cidr }],
    });
  return {
    ...plan,
    services: [leg(SERVICE_ROUTED, isClientSite, LANS.a, LANS.b), leg(SERVICE_LAN, !isClientSite, LANS.b, LANS.a)],
    access: {
      address_sets: [[LANS.a], [LANS.b]],
      matches: [
        { sources: 0, destinations: 1, ports: ["tcp/7100"], proxy: false },
        { sources: 0, destinations: 1 },
        { sources: 1, destinations: 0 },
      ],
      captured: [{ dest_cidr: isClientSite ? LANS.b : LANS.a }],
      networks: [{ cidr: LANS[host] }],
    },
  };
}

describeUnlessMissing(await missingForWorld(), "a TCP connection that bypasses the proxy", () => {
  let pair: Pair;

  beforeAll(async () => {
    pair = await startPair();
    const [a, b] = await Promise.all([pair.client("a").identity(), pair.client("b").identity()]);
    await pair.client("b").apply(withRules(planOf(PEER_B, [planPeer(PEER_A, "a", ["10.71.2.1"], a)], []), "b"));
    await pair.client("a").apply(withRules(planOf(PEER_A, [planPeer(PEER_B, "b", ["10.71.2.2"], b)], []), "a"));
    await Promise.all([pair.active("a"), pair.active("b")]);
  });
  afterAll(() => pair?.destroy());

  const cases = ["client", "server"].flatMap((first) =>
    ([["a"], ["b"], ["a", "b"]] as const).map((gateways) => ({ first, gateways })),
  );

  test.each(cases)("continues if $gateways forget it, and the $first sends next", async ({ first, gateways }) => {
    const { world } = pair;
    const pathOf = (host: "client" | "server" | "a" | "b") => `/run/netns/${world.name(host)}`;
    const forgetting = gateways.flatMap((host) => [pathOf(host), `${world.folder}/${host}/namespace`]);
    const ends = [pathOf("client"), pathOf("server")];
    expect(await world.inside("client", "python3", SCRIPT, first, ...ends, ...forgetting)).toBe("first second\n");
  });
});
