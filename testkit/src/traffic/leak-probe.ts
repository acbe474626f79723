import { fileURLToPath } from "node:url";
import { type Counted, countPackets } from "../hosts/packet-counter.ts";
import type { World } from "../hosts/world.ts";

/**
 * A client that sends requests all the time, on a network that would route them unencrypted without the data plane.
 */
export interface LeakProbe {
  /** The number of packets that travelled unencrypted. */
  leaked(): Promise<number>;
  /** The number of requests that the client has sent. */
  tried(): Promise<number>;
}

const CLIENT = fileURLToPath(new URL("./leak-probe-client.ts", import.meta.url));

export async function startLeakProbe(world: World): Promise<LeakProbe> {
  // The unencrypted route: a sends to b, b forwards, and the server can answer.
  await world.inside("a", "ip", "route", "add", "10.71.3.0/24", "via", "10.71.2.2");
  await world.inside("a", "ip", "-6", "route", "add", "fd71:3::/64", "via", "fd71:2::2");
  await world.inside("b", "ip", "route", "add", "10.71.1.0/24", "via", "10.71.2.1");
  await world.inside("b", "ip", "-6", "route", "add", "fd71:1::/64", "via", "fd71:2::1");
  await world.inside("b", "sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv6.conf.all.forwarding=1");
  return probeFor(world, [await countPackets(world, "server", ["ip saddr 10.71.1.0/24", "ip6 saddr fd71:1::/64"])]);
}

/** Starts the client. `counters` count the packets that must not exist. */
export async function probeFor(world: World, counters: readonly (() => Promise<Counted>)[]): Promise<LeakProbe> {
  const client = world.start("client", process.execPath, CLIENT);
  await client.waitFor(/probing/);
  return {
    leaked: async () => {
      const counts = await Promise.all(counters.map((read) => read()));
      return counts.reduce((sum, { packets }) => sum + packets, 0);
    },
    tried: async () => Number([...client.output().matchAll(/tried (\d+)/g)].at(-1)?.[1] ?? 0),
  };
}
