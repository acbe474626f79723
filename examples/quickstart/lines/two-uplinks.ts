import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { startDataplane, within } from "../cluster.ts";
import { finish, run as runCommand } from "../host/command.ts";
import { addresses, type World } from "../host/world.ts";
import { waitUntilCarried } from "../metrics.ts";
import { checkout, type Run } from "../run.ts";
import { poll } from "../state.ts";
import type { Checks } from "../view/result.ts";
import { type Call, type CallQuality, qualityOf } from "./call.ts";
import { type Copy, type Progress, startCopy } from "./copy.ts";
import { insertLine, ip } from "./line.ts";

/**
 * Gives alpha two uplinks, runs a call beside a download, and pulls one cable. Every figure is measured in this run.
 */

const fibre = { roundTripMs: 20, lossPercent: 0, rateMbit: 50, queueMs: 250 };
const mobile = { roundTripMs: 60, lossPercent: 0, rateMbit: 30, queueMs: 250 };
/** Large enough that both uplinks together cannot finish the download before the cable is pulled. */
const fileBytes = 70_000_000;
const callSeconds = { idle: 1, beside: 4, pulled: 5 };
const pullAfterMs = 1_000;
const logs = ["alpha-dataplane", "gamma-dataplane", "server"];

/** Both of alpha's uplinks are working when this returns. */
export async function showTwoUplinks(run: Run, checks: Checks, world: World): Promise<void> {
  await checks.need("alpha gets two uplinks (ARCTIC_UPLINKS=eth0,wan2)", logs, async () => {
    await addUplinks(run, world);
    await waitUntilCarried(world, ["network server-lan"], 60_000);
    return [fibre, mobile].map(({ rateMbit, roundTripMs }) => `${rateMbit} Mbit/s at ${roundTripMs} ms`).join(", ");
  });
  await checks.need("a call during a download", logs, async () => {
    const idle = qualityOf(await call(run, world, callSeconds.idle));
    return withDownload(run, world, "copy-call", async (copy) => {
      const beside = qualityOf(await call(run, world, callSeconds.beside));
      const delays = `round trip ${beside.medianMs.toFixed(0)} ms (idle: ${idle.medianMs.toFixed(0)})`;
      return `${delays}, ${lossOf(beside)}; the download has ${rateOf(copy.progress())}`;
    });
  });
  await checks.need("the faster uplink's cable is pulled", logs, () =>
    withDownload(run, world, "copy-uplinks", (copy) => pullCable(run, world, copy)),
  );
}

async function withDownload(
  run: Run,
  world: World,
  name: string,
  use: (copy: Copy) => Promise<string>,
): Promise<string> {
  const copy = startCopy(run, world, name, addresses.server, fileBytes);
  try {
    return await use(copy);
  } finally {
    await copy.stop();
  }
}

/** The host needs a default route on each uplink, and the data plane needs its setting. */
async function addUplinks(run: Run, world: World): Promise<void> {
  const { alpha, backbone } = world.namespaceByPlace;
  // The backbone acts as the router of the second uplink. Its address must not answer on the host's side
  // of an emulator.
  await runCommand(within(backbone, ["sysctl", "-qw", "net.ipv4.ip_forward=1", "net.ipv4.conf.all.arp_ignore=1"]));
  await ip(world, "alpha", `link add wan2 up type veth peer name alpha2 netns ${backbone}`);
  run.processes.push(await insertLine(run, world, "alpha", "fibre", fibre));
  run.processes.push(await insertLine(run, world, "alpha2", "mobile", mobile));
  await ip(world, "backbone", "link set fibre master br0", "addr add 10.73.0.1/24 dev mobile");
  const routes = ["route add default via 10.70.0.1 metric 100", "route add default via 10.73.0.1 metric 200"];
  await ip(world, "alpha", "addr add 10.73.0.11/24 dev wan2", ...routes);
  for (const host of ["beta", "gamma"] as const) await ip(world, host, "route add 10.73.0.0/24 via 10.70.0.1");

  const at = run.processes.findIndex(({ name }) => name === "alpha-dataplane");
  for (const before of run.processes.splice(at, 1)) await before.stop(10_000);
  startDataplane(run, { name: "alpha", namespace: alpha, address: addresses.alpha, uplinks: "eth0,wan2" });
  const ping = within(world.namespaceByPlace.client, ["ping", "-n", "-c", "1", "-W", "1", addresses.server]);
  await poll(60_000, async () => {
    run.signal.throwIfAborted();
    return (await finish(ping)).code === 0 ? undefined : "the server answers no ping";
  });
}

/**
 * Pulls the cable beyond the uplink's modem, so alpha's interface stays up and alpha gets no signal of the failure.
 */
async function pullCable(run: Run, world: World, copy: Copy): Promise<string> {
  // Pause the download while the call starts. On a slow machine, it could otherwise finish in that time.
  await poll(60_000, async () => (copy.progress().bytes === 0 ? "the download has not begun" : undefined));
  copy.pause();
  const pull = async () => {
    // From its first packet on, the call owns the client's only UDP socket.
    const sockets = within(world.namespaceByPlace.client, ["ss", "--udp", "--all", "--no-header"]);
    await poll(20_000, async () => ((await runCommand(sockets)) === "" ? "the call has not begun" : undefined));
    copy.resume();
    await sleep(pullAfterMs, undefined, { signal: run.signal });
    await ip(world, "backbone", "link set fibre nomaster");
    return { at: Date.now(), copied: copy.progress() };
  };
  try {
    const [heard, { at, copied }] = await Promise.all([call(run, world, callSeconds.pulled), pull()]);
    if (copied.isComplete) throw new Error("the download had ended before the cable was pulled");
    if (!heard.packets.some(({ sent_at, round_trip_ms }) => sent_at < at && round_trip_ms !== undefined))
      throw new Error("the call had not begun when the cable was pulled");
    if (!heard.packets.some(({ sent_at, round_trip_ms }) => sent_at > at && round_trip_ms !== undefined))
      throw new Error("the call did not resume on the other uplink");
    await poll(90_000, async () => {
      run.signal.throwIfAborted();
      const { bytes, isComplete } = copy.progress();
      return isComplete ? undefined : `${bytes} of ${fileBytes} bytes have arrived`;
    });
    const gap = `the call's longest gap is ${(qualityOf(heard).longestGapMs / 1000).toFixed(2)} s`;
    return `${gap}; the download continues at ${rateOf(copy.progress(), copied)}, all bytes intact`;
  } finally {
    await ip(world, "backbone", "link set fibre master br0");
  }
}

/** Throws if no packet comes back. */
async function call(run: Run, world: World, seconds: number): Promise<Call> {
  const program = join(checkout, "examples/quickstart/programs/call.ts");
  const argv = within(world.namespaceByPlace.client, [
    process.execPath,
    program,
    addresses.server,
    "9001",
    `${seconds}`,
  ]);
  const heard = JSON.parse(await runCommand(argv, { signal: run.signal })) as Call;
  if (qualityOf(heard).lostPercent === 100) throw new Error("no packet of the call came back");
  return heard;
}

const lossOf = ({ packets, lostPercent }: CallQuality): string =>
  `${Math.round((packets * lostPercent) / 100)} of ${packets} packets lost`;

function rateOf(now: Progress, before: Progress = { bytes: 0, elapsedMs: 0, isComplete: false }): string {
  if (now.bytes === before.bytes) throw new Error("the download makes no progress");
  return `${(((now.bytes - before.bytes) * 8) / (now.elapsedMs - before.elapsedMs) / 1000).toFixed(0)} Mbit/s`;
}
