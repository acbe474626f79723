/**
 * Deletes devices, rules, networks and services while flows are running, on gateways that masquerade their uplinks.
 * The reference is the same gateways before any of these exist, when they are plain NAT routers. After each deletion,
 * the flows must see the same as in the reference, and no packet may have left a gateway with a source other than its
 * uplink's address.
 */
import { randomBytes } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { isDeepStrictEqual } from "node:util";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { makeHosts } from "@arctic/testkit/hosts/world.ts";
import { type Cluster, formCluster } from "../cluster.ts";
import { tunnelsOf } from "../devices/tunnels.ts";
import { commandsBetween } from "../model/commands.ts";
import { familyOf, uplinkOf } from "../model/layout.ts";
import { EMPTY, type State } from "../model/state.ts";
import { type Call, callsTo, placesOf, type Sites, shell, wireUp } from "../sites.ts";
import { type Packet, watchWire } from "../wire.ts";
import { SETUP, SITUATIONS, type Target } from "./situations.ts";

export interface DeletionResult {
  readonly name: string;
  /** Human-readable. Empty if Arctic behaved like the routers. */
  readonly differences: readonly string[];
}

/** The client's address as each flow's server sees it. Flows without answers are absent. */
type Seen = Readonly<Record<string, string | undefined>>;

const STREAMS = fileURLToPath(new URL("./streams.py", import.meta.url));
const LOOK_MS = 1_000;
const SETTLE_LIMIT_MS = 90_000;

/** NAT skips invalid packets, so a router that hides its LAN drops them. */
const SITE_NAT = `nft 'add table inet site; add chain inet site out { type nat hook postrouting priority srcnat; }
  add rule inet site out oifname "wan0" masquerade; add chain inet site passing { type filter hook forward priority filter; }
  add rule inet site passing oifname "wan0" ct state invalid drop'`;

export function compareDeletions(): Promise<DeletionResult[]> {
  const making = makeHosts(placesOf(SETUP));
  const cleanUp = async () => (await making.catch(() => undefined))?.destroy();
  return withCleanup(cleanUp, async () => play(await making));
}

async function play(sites: Sites): Promise<DeletionResult[]> {
  await wireUp(sites, SETUP);
  await Promise.all(SETUP.hosts.map(({ name }) => shell(sites, name, SITE_NAT)));
  const sentPackets = await watchWire(sites, SETUP);
  const [cluster, streams] = await Promise.all([formCluster(sites, SETUP), startStreams(sites)]);
  const change = operatorOf(sites, cluster);
  const all = SITUATIONS.flatMap(({ targets }) => targets);
  const onInternet = namesOf(all.filter(({ place }) => place === "wire"));
  await streams("start", all.flatMap(flowsTo));
  const byRouters = await seenUntil(streams, (seen) => onInternet.every((name) => seen[name] !== undefined));

  const results: DeletionResult[] = [];
  for (const { name, targets, before, after, crowd } of SITUATIONS) {
    const names = namesOf(targets);
    const likeRouters = (seen: Seen) => names.filter((flow) => seen[flow] === byRouters[flow]);
    const notCarried = (seen: Seen) => names.filter((flow) => [undefined, byRouters[flow]].includes(seen[flow]));
    await change(before);
    // The proxy cannot take over a connection that began on another path.
    const carried = await seenUntil(streams, async (seen) => {
      await streams("reconnect", notCarried(seen));
      return notCarried(seen).length === 0;
    });
    if (crowd !== undefined) await addCrowd(sites, cluster, crowd);
    await sentPackets();
    await change(after);
    const seen = await seenUntil(streams, (now) => isDeepStrictEqual(likeRouters(now), names));
    const { missing, leaks } = await sentUntil(sentPackets, targets);
    const differences = [
      ...notCarried(carried).map((flow) => `${flow}: Arctic did not carry it before the deletion`),
      ...names
        .filter((flow) => !likeRouters(seen).includes(flow))
        .map((flow) => `${flow}: ${textOf(byRouters[flow])} between routers, but ${textOf(seen[flow])} with Arctic`),
      ...missing.map((address) => `no packet to ${address} has left through the site's NAT`),
      ...leaks,
    ];
    results.push({ name, differences });
  }
  return results;
}

async function addCrowd(sites: Sites, cluster: Cluster, length: number): Promise<void> {
  for (const { name } of SETUP.hosts) {
    const keyText = () => Buffer.concat([randomBytes(31), Buffer.alloc(1)]).toString("base64");
    const rows = Array.from({ length }, (_, at) => `${name}-crowd${at},${keyText()}`);
    const list = await sites.file(`${name}-crowd.csv`, ["name,public-key", ...rows].join("\n"));
    await cluster.arctic(`devices import ${list} --peer ${name} --group crowd`);
  }
  await cluster.arctic("access allow --name crowd --from crowd --to crowd --ports https");
}

/** Returns a function that brings the cluster into a given state. */
function operatorOf(sites: Sites, cluster: Cluster): (state: State) => Promise<void> {
  const tunnels = tunnelsOf(sites);
  let current = EMPTY;
  return async (state) => {
    for (const line of commandsBetween(current, state)) tunnels.note(line, await cluster.arctic(line));
    await tunnels.follow(state, cluster);
    current = state;
  };
}

async function startStreams(sites: Sites): Promise<Call> {
  const byPlace = Map.groupBy(
    SITUATIONS.flatMap(({ targets }) => targets),
    ({ place }) => place,
  );
  for (const [place, targets] of byPlace) {
    const endpoints = targets.map(({ address, port }) => `${address}:${port}`);
    await sites.start(place, "python3", STREAMS, "serve", ...endpoints).waitFor(/listening/);
  }
  return callsTo(sites.start("pc-a", "python3", STREAMS));
}

const flowsTo = ({ address, port }: Target) =>
  ["udp", "tcp"].map((protocol) => [`${protocol} to ${address} port ${port}`, protocol, address, port] as const);

const namesOf = (targets: readonly Target[]): string[] => targets.flatMap(flowsTo).map(([name]) => name);

const textOf = (source: string | undefined): string => (source === undefined ? "no answer" : `seen as ${source}`);

/** Polls the flows. Returns the first observation that satisfies `isSettled`, or else the last observation. */
async function seenUntil(streams: Call, isSettled: (seen: Seen) => boolean | Promise<boolean>): Promise<Seen> {
  const endsAt = performance.now() + SETTLE_LIMIT_MS;
  for (;;) {
    await streams("seen");
    await sleep(LOOK_MS);
    const seen = await streams<Seen>("seen");
    if ((await isSettled(seen)) || performance.now() > endsAt) return seen;
  }
}

/**
 * Watches the uplinks until packets to all targets have left as a router sends them. By then the gateway
 * has made the change.
 */
async function sentUntil(
  sentPackets: () => Promise<Packet[]>,
  targets: readonly Target[],
): Promise<{ missing: string[]; leaks: string[] }> {
  const endsAt = performance.now() + SETTLE_LIMIT_MS;
  const missing = new Set(targets.map(({ address }) => address));
  const leaks = new Set<string>();
  while (missing.size > 0 && performance.now() < endsAt) {
    await sleep(LOOK_MS);
    for (const { gateway, source, destination, protocol } of await sentPackets()) {
      if (source !== uplinkOf(gateway, familyOf(source)))
        leaks.add(`past the NAT: ${gateway} sent ${protocol} from ${source} to ${destination}`);
      else if (gateway === "a") missing.delete(destination);
    }
  }
  return { missing: [...missing], leaks: [...leaks] };
}
