import { setTimeout as sleep } from "node:timers/promises";
import type { Open } from "../dataplane/testbeds.ts";
import { PORT, UPLOAD_PORT } from "../dataplane/traffic.ts";
import { forOffice, type OfficeTestbed } from "../office/testbeds.ts";
import { GATEWAYS, SERVERS, type WanTestbed } from "../wan/testbed.ts";

/** Prepares testbeds for trials on mobile uplinks. */

/**
 * Adds the workloads' servers to a testbed. The benchmark destroys the testbed at the end, unless a part does so
 * earlier.
 */
export async function openTestbed(open: Open, starting: Promise<WanTestbed>): Promise<OfficeTestbed> {
  const testbed = await open(starting);
  await disableArp(testbed);
  return forOffice(testbed);
}

/** A mobile uplink has no ARP. With ARP, the kernel would mark the other gateway as unreachable during an outage. */
async function disableArp({ world }: WanTestbed): Promise<void> {
  for (const host of ["a", "b"] as const) {
    const other = host === "a" ? "b" : "a";
    const mac = (await world.inside(other, "cat", "/sys/class/net/wan0/address")).trim();
    await world.inside(host, "ip", "neighbour", "replace", GATEWAYS[other], "lladdr", mac, "dev", "wan0");
  }
}

const QUIET = { bytes: 10_000, forMs: 300, tries: 60 };
const SEND_QUEUE_COLUMN = 2;

/** Waits until the last trial's data has left both queues and both gateways, and restarts the uplink's sequence of rates. */
export async function drainAndRewind({ world, crossed, rewind }: OfficeTestbed): Promise<void> {
  const total = () => crossed().down + crossed().up;
  for (let tries = 0; tries < QUIET.tries; tries += 1) {
    rewind();
    // The uplink is also quiet during an outage, but a ping returns only after all packets queued before it.
    await world.inside("client", "sh", "-c", `ping -nqc 1 -W 10 ${SERVERS.cubic} || true`);
    const before = total();
    await sleep(QUIET.forMs);
    // After an outage, a link may wait seconds for its next retransmission.
    const heldBytes = (await unacknowledgedBytes(world, "a")) + (await unacknowledgedBytes(world, "b"));
    if (total() - before + heldBytes < QUIET.bytes) return rewind();
  }
  throw new Error("the uplink is still busy with the previous trial");
}

async function unacknowledgedBytes(world: OfficeTestbed["world"], host: "a" | "b"): Promise<number> {
  const sockets = (await world.inside(host, "ss", "-Htn")).split("\n");
  return sockets.reduce((sum, line) => sum + Number(line.split(/\s+/)[SEND_QUEUE_COLUMN] ?? 0), 0);
}

/**
 * Restarts the uplink's sequence of rates when the client opens its transfer. Launching a program takes up to two
 * seconds on a busy machine, and those seconds may hold a third of a recording's capacity.
 */
export async function rewindWithTransfer({ world, rewind }: OfficeTestbed): Promise<void> {
  const hasTransfer = `ss -Htn dport = ${PORT} or dport = ${UPLOAD_PORT} | grep -q .`;
  await world.inside("client", "timeout", "30", "sh", "-c", `until ${hasTransfer}; do sleep 0.1; done`);
  rewind();
}

/** Like `Promise.all`, but rejects only after all programs have exited, so that none disturbs the next trial. */
export async function allEnded<T extends readonly unknown[] | []>(programs: T) {
  await Promise.allSettled(programs);
  return Promise.all(programs);
}
