import { setTimeout as sleep } from "node:timers/promises";
import { addresses, type World } from "../host/world.ts";
import type { Run } from "../run.ts";
import { type Copy, type Progress, startCopy } from "./copy.ts";
import { insertLine, ip } from "./line.ts";

/**
 * Copies a file between two distant sites, by plain routing and through Arctic at the same time. The uplink fails
 * meanwhile.
 */

const line = { roundTripMs: 100, lossPercent: 1, rateMbit: 300, queueMs: 100 };
const fileBytes = 150_000_000;
/** The uplink fails after this share of the file has arrived through Arctic, or after this time. */
const cutAt = 0.4;
const cutAfterMs = 25_000;
const outageMs = 20_000;
const limitMs = 110_000;
const barCells = 20;

/** An address of the server outside its named networks. Plain routes lead to it. */
const plainServer = "10.72.3.10";

/**
 * Puts an emulated long-distance link between gamma and the backbone, and adds plain routes. Returns a function that
 * removes the link.
 */
async function insertLongLink(run: Run, world: World): Promise<() => Promise<void>> {
  await ip(
    world,
    "client",
    "addr add 10.72.1.10/24 dev eth0",
    "route add 10.72.3.0/24 via 10.72.1.1 src 10.72.1.10 congctl cubic",
  );
  await ip(world, "alpha", "addr add 10.72.1.1/24 dev lan0", `route add 10.72.3.0/24 via ${addresses.gamma}`);
  await ip(world, "gamma", "addr add 10.72.3.1/24 dev lan0", `route add 10.72.1.0/24 via ${addresses.alpha}`);
  await ip(
    world,
    "server",
    `addr add ${plainServer}/24 dev eth0`,
    "route add 10.72.1.0/24 via 10.72.3.1 congctl cubic",
  );
  const emulator = await insertLine(run, world, "gamma", "near", line);
  await ip(world, "backbone", "link set near master br0");
  return async () => {
    await emulator.stop(1_000);
    await ip(world, "backbone", "link del near", "link set gamma master br0");
  };
}

/**
 * Copies the file by plain routing and through Arctic. Returns the result of the copy through Arctic, or throws if
 * that copy is incomplete.
 */
export async function copyOverLongLink(
  run: Run,
  world: World,
): Promise<{ bytes: number; rate: string; detail: string }> {
  const removeLongLink = await insertLongLink(run, world);
  const arctic = startCopy(run, world, "copy-arctic", addresses.server, fileBytes);
  const plain = startCopy(run, world, "copy-plain", plainServer, fileBytes);
  try {
    return await watch(run, world, arctic, plain);
  } finally {
    for (const copy of [arctic, plain]) await copy.stop();
    await removeLongLink();
  }
}

async function watch(run: Run, world: World, arctic: Copy, plain: Copy) {
  const startedAt = performance.now();
  const uplink = (args: string) => ip(world, "backbone", `link set near ${args}`);
  let cut: number | undefined;
  let isBack = false;
  for (;;) {
    await sleep(1_000, undefined, { signal: run.signal });
    const elapsedMs = performance.now() - startedAt;
    const ours = arctic.progress();
    const theirs = plain.progress();
    run.screen.progress([
      lineOf("through Arctic", ours, elapsedMs),
      `${lineOf("plain CUBIC", theirs, elapsedMs)}${cut !== undefined && !isBack ? "   the uplink is down" : ""}`,
    ]);
    if (ours.isComplete) return conclude(ours, theirs, elapsedMs, isBack);
    if (elapsedMs > limitMs) throw new Error(`${ours.bytes} of ${fileBytes} bytes arrived in ${limitMs / 1000} s`);
    if (cut === undefined && (ours.bytes > fileBytes * cutAt || elapsedMs > cutAfterMs)) {
      cut = elapsedMs;
      await uplink("nomaster");
    } else if (cut !== undefined && !isBack && elapsedMs - cut > outageMs) {
      isBack = true;
      await uplink("master br0");
    }
  }
}

function conclude(ours: Progress, theirs: Progress, elapsedMs: number, wasCut: boolean) {
  if (ours.bytes !== fileBytes || !wasCut) throw new Error(`${ours.bytes} of ${fileBytes} bytes arrived`);
  const seconds = (elapsedMs - outageMs) / 1000;
  const plainShare = theirs.bytes / fileBytes;
  return {
    bytes: fileBytes,
    rate: `${((fileBytes * 8) / seconds / 1e6).toFixed(0)} Mbit/s`,
    detail: `all bytes intact despite an outage of ${outageMs / 1000} s; CUBIC by plain routing had copied ${(plainShare * 100).toFixed(0)} % by then`,
  };
}

function lineOf(name: string, { bytes }: Progress, elapsedMs: number): string {
  const share = bytes / fileBytes;
  const bar = "█".repeat(Math.round(share * barCells)).padEnd(barCells, "░");
  const seconds = `${(elapsedMs / 1000).toFixed(0)} s`;
  return `  ${name.padEnd(15)} ${bar} ${(share * 100).toFixed(0).padStart(3)} %  ${(bytes / 1e6).toFixed(0).padStart(4)} MB  ${seconds.padStart(5)}`;
}
