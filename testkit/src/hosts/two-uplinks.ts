import { type Pair, startPair } from "../dataplanes/pair.ts";
import { PEER_A, PEER_B, planOf, planPeer, routed } from "../dataplanes/plans.ts";
import { type EmulatedLine, emulateLine, type Line } from "./emulated-line.ts";
import { makeHosts, type World } from "./world.ts";

/**
 * Two data planes that carry the routed service. Host a has two uplinks, two default routes and no policy routes. Each
 * provider accepts only the source address that it assigned.
 *
 *     client ── a ── wan0 10.70.0.2 ── line0 ──┬── internet ── 10.70.9.2 b ── server
 *                 └─ wan1 10.70.1.2 ── line1 ──┘
 */
export interface TwoUplinks {
  readonly pair: Pair;
  readonly lines: readonly [Uplink, Uplink];
  destroy(): Promise<void>;
}

export interface Uplink extends EmulatedLine {
  /** Plugs or unplugs the cable. An unplugged interface has no carrier. */
  plug(isIn: boolean): Promise<void>;
}

export const UPLINKS = [
  { link: "wan0", middle: "line0", address: "10.70.0.2", gateway: "10.70.0.1", metric: "100" },
  { link: "wan1", middle: "line1", address: "10.70.1.2", gateway: "10.70.1.1", metric: "200" },
] as const;
export const ADDRESS_OF_B = "10.70.9.2";

type Outside = World<"line0" | "line1" | "internet">;

/** `setting` is the value of `--uplinks` on host a. `main` is a program to run instead of the program under test. */
export async function startTwoUplinks(
  [first, second]: readonly [Line, Line],
  setting = "wan0,wan1",
  main?: string,
): Promise<TwoUplinks> {
  const pair = await startPair([], main);
  let outside: Outside | undefined;
  const destroy = async (): Promise<void> => {
    await pair.destroy();
    await outside?.destroy();
  };
  try {
    await pair.process("a").end("SIGTERM");
    outside = await makeHosts(["line0", "line1", "internet"]);
    await connectB(pair.world, outside);
    const lines = [
      await connectA(pair.world, outside, UPLINKS[0], first),
      await connectA(pair.world, outside, UPLINKS[1], second),
    ] as const;
    await pair.restart("a", ["--uplinks", setting]);
    await carry(pair);
    return { pair, lines, destroy };
  } catch (error) {
    await destroy();
    throw error;
  }
}

async function connectB(world: World, outside: Outside): Promise<void> {
  const atB = [
    "ip link del wan0",
    `ip link add wan0 up type veth peer name to-b netns ${outside.name("internet")}`,
    `ip addr add ${ADDRESS_OF_B}/24 dev wan0`,
    "ip route add default via 10.70.9.1",
  ];
  await world.inside("b", "sh", "-ec", atB.join("; "));
  const between = [
    "ip addr add 10.70.9.1/24 dev to-b",
    "ip link set to-b up",
    "sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.rp_filter=1",
  ];
  await outside.inside("internet", "sh", "-ec", between.join("; "));
}

async function connectA(
  world: World,
  outside: Outside,
  { link, middle, address, gateway, metric }: (typeof UPLINKS)[number],
  line: Line,
): Promise<Uplink> {
  const site = { namespace: world.name("a"), link, cidr: `${address}/24` };
  const far = { namespace: outside.name("internet"), link: middle, cidr: `${gateway}/24` };
  const emulated = await emulateLine(outside, middle, { site, far }, line);
  await world.inside("a", "ip", "route", "add", "default", "via", gateway, "metric", metric);
  return {
    ...emulated,
    plug: async (isIn) => void (await outside.inside(middle, "ip", "link", "set", "site", isIn ? "up" : "down")),
  };
}

async function carry(pair: Pair): Promise<void> {
  const a = planPeer(PEER_A, "a", [UPLINKS[0].address], await pair.client("a").identity());
  const b = planPeer(PEER_B, "b", [ADDRESS_OF_B], await pair.client("b").identity());
  await pair.client("b").apply(planOf(PEER_B, [a], [routed("exit")]));
  await pair.client("a").apply(planOf(PEER_A, [b], [routed("entry")]));
  await Promise.all([pair.active("a"), pair.active("b")]);
}
