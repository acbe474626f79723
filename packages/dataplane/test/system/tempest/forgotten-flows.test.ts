/** Like a router, a gateway picks up a tunnelled TCP connection that it has forgotten, if a rule allows the packet. */
import { fileURLToPath } from "node:url";
import type { NetworkPlan, PlanAccess } from "@arctic/dataplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import {
  PEER_A,
  PEER_B,
  planOf,
  planPeer,
  SERVICE_LAN,
  SERVICE_ROUTED,
  service,
} from "@arctic/testkit/dataplanes/plans.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

const SCRIPT = fileURLToPath(new URL("./forgotten-flow.py", import.meta.url));
const LANS = { a: "10.71.1.0/24", b: "10.71.3.0/24" };

/** Both networks may reach each other. Only the connections of `unproxied` bypass the proxy. */
function withRules(plan: NetworkPlan, host: "a" | "b", unproxied: PlanAccess["matches"][number]): NetworkPlan {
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
      matches: [unproxied, { sources: 0, destinations: 1 }, { sources: 1, destinations: 0 }],
      captured: [{ dest_cidr: isClientSite ? LANS.b : LANS.a }],
      networks: [{ cidr: LANS[host] }],
    },
  };
}

describeUnlessMissing(await missingForWorld(), "a TCP connection beside a rule without the proxy", () => {
  let pair: Pair;

  async function applyRules(unproxied: PlanAccess["matches"][number]) {
    const [a, b] = await Promise.all([pair.client("a").identity(), pair.client("b").identity()]);
    await pair
      .client("b")
      .apply(withRules(planOf(PEER_B, [planPeer(PEER_A, "a", ["10.71.2.1"], a)], []), "b", unproxied));
    await pair
      .client("a")
      .apply(withRules(planOf(PEER_A, [planPeer(PEER_B, "b", ["10.71.2.2"], b)], []), "a", unproxied));
    await Promise.all([pair.active("a"), pair.active("b")]);
  }

  function converse(first: string, gateways: readonly ("a" | "b")[]) {
    const { world } = pair;
    const pathOf = (host: "client" | "server" | "a" | "b") => `/run/netns/${world.name(host)}`;
    const forgetting = gateways.flatMap((host) => [pathOf(host), `${world.folder}/${host}/namespace`]);
    return world.inside("client", "python3", SCRIPT, first, pathOf("client"), pathOf("server"), ...forgetting);
  }

  beforeAll(async () => {
    pair = await startPair();
  });
  afterAll(() => pair?.destroy());

  const cases = ["client", "server"].flatMap((first) =>
    ([["a"], ["b"], ["a", "b"]] as const).map((gateways) => ({ first, gateways })),
  );

  test.each(cases)("continues if $gateways forget it, and the $first sends next", async ({ first, gateways }) => {
    await applyRules({ sources: 0, destinations: 1, ports: ["tcp/7100"], proxy: false });
    expect(await converse(first, gateways)).toBe("first second\n");
  });

  // The last segment of the client's handshake then looks like a segment from a server of that rule.
  test("uses the proxy if only the opposite direction bypasses it", async () => {
    await applyRules({ sources: 1, destinations: 0, proxy: false });
    expect(await converse("client", [])).toBe("first second\n");
    await expect.poll(async () => (await pair.service("a", SERVICE_ROUTED)).pegasus.flows_total).toBe(1);
  });
});
