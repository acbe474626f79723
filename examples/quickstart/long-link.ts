import { readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { run as runCommand } from "./host/command.ts";
import { type Running, startProcess } from "./host/processes.ts";
import { addresses, type World } from "./host/world.ts";
import { seededHash } from "./programs/stream.ts";
import { checkout, logPath, type Run } from "./run.ts";

/**
 * Copies a file between two distant sites, by plain routing and through Arctic at the same time. The uplink fails
 * meanwhile.
 */

const programs = join(checkout, "examples/quickstart/programs");
const oneWayMs = 50;
const lossPercent = 1;
const rateMbit = 300;
const fileBytes = 150_000_000;
/** The uplink fails after this share of the file has arrived through Arctic, or after this time. */
const cutAt = 0.4;
const cutAfterMs = 25_000;
const outageMs = 20_000;
const limitMs = 110_000;
const barCells = 20;

/** An address of the server that no service covers. Plain routes lead to it. */
const plainServer = "10.72.3.10";

/**
 * Puts an emulated long-distance link between gamma and the backbone, and adds plain routes. Returns a function that
 * removes the link.
 */
async function insertLongLink(run: Run, { namespaceByPlace }: World): Promise<() => Promise<void>> {
  const { backbone, client, alpha, gamma, server } = namespaceByPlace;
  const ip = (namespace: string, ...lines: string[]) =>
    runCommand(["ip", "-n", namespace, "-batch", "-"], { stdin: `${lines.join("\n")}\n` });
  await ip(client, "addr add 10.72.1.10/24 dev eth0", "route add 10.72.3.0/24 via 10.72.1.1 src 10.72.1.10");
  await ip(alpha, "addr add 10.72.1.1/24 dev lan0", `route add 10.72.3.0/24 via ${addresses.gamma}`);
  await ip(gamma, "addr add 10.72.3.1/24 dev lan0", `route add 10.72.1.0/24 via ${addresses.alpha}`);
  // Most hosts use cubic.
  await ip(server, `addr add ${plainServer}/24 dev eth0`, "route add 10.72.1.0/24 via 10.72.3.1 congctl cubic");
  await ip(
    backbone,
    "link set gamma nomaster",
    "link add near type veth peer name far",
    "link set far up",
    "link set near up master br0",
  );
  const argv = ["chrt", "--rr", "10", process.execPath, join(programs, "distance.ts"), "far", "gamma"];
  const way = startProcess(run.inventory, {
    name: "distance",
    namespace: backbone,
    argv: [...argv, String(oneWayMs), String(lossPercent), String(rateMbit)],
    logPath: logPath(run, "distance"),
  });
  return async () => {
    await way.stop(1_000);
    await ip(backbone, "link del near", "link set gamma master br0");
  };
}

const seedOf = ({ id }: Run): string => `${id}-far`;

/** The last report of a copy. */
type Copied = { bytes: number; sha256?: string; error?: string };

/**
 * Copies the file by plain routing and through Arctic. Returns the result of the copy through Arctic, or throws if that
 * copy is incomplete.
 */
export async function copyOverLongLink(
  run: Run,
  world: World,
): Promise<{ bytes: number; rate: string; detail: string }> {
  const removeLongLink = await insertLongLink(run, world);
  const copies: Running[] = [];
  const start = (name: string, host: string): (() => Copied) => {
    const path = logPath(run, name);
    const argv = [process.execPath, join(programs, "copy.ts"), host, "9000", seedOf(run), String(fileBytes)];
    copies.push(startProcess(run.inventory, { name, namespace: world.namespaceByPlace.client, argv, logPath: path }));
    return () => lastOf(path);
  };
  try {
    const [arctic, plain] = [start("copy-arctic", addresses.server), start("copy-plain", plainServer)];
    return await watch(run, world, arctic, plain);
  } finally {
    for (const copy of copies) await copy.stop(1_000);
    await removeLongLink();
  }
}

async function watch(run: Run, world: World, arctic: () => Copied, plain: () => Copied) {
  const startedAt = performance.now();
  const uplink = (args: string) =>
    runCommand(["ip", "-n", world.namespaceByPlace.backbone, "link", "set", "near", ...args.split(" ")]);
  let cut: number | undefined;
  let isBack = false;
  for (;;) {
    await sleep(1_000, undefined, { signal: run.signal });
    const elapsedMs = performance.now() - startedAt;
    const [ours, theirs] = [arctic(), plain()];
    run.screen.progress([
      lineOf("through Arctic", ours, elapsedMs),
      `${lineOf("plain routing", theirs, elapsedMs)}${cut !== undefined && !isBack ? "   the uplink is down" : ""}`,
    ]);
    if (ours.error !== undefined) throw new Error(`the copy through Arctic failed: ${ours.error}`);
    if (ours.sha256 !== undefined) {
      if (ours.sha256 !== seededHash(seedOf(run), fileBytes))
        throw new Error("the copy through Arctic differs from the file");
      return conclude(ours, theirs, elapsedMs, isBack);
    }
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

function conclude(ours: Copied, theirs: Copied, elapsedMs: number, wasCut: boolean) {
  if (ours.bytes !== fileBytes || !wasCut) throw new Error(`${ours.bytes} of ${fileBytes} bytes arrived`);
  const seconds = (elapsedMs - outageMs) / 1000;
  const plainShare = theirs.bytes / fileBytes;
  return {
    bytes: fileBytes,
    rate: `${((fileBytes * 8) / seconds / 1e6).toFixed(0)} Mbit/s`,
    detail: `every byte right despite an outage of ${outageMs / 1000} s; plain routing had copied ${(plainShare * 100).toFixed(0)} % by then`,
  };
}

function lineOf(name: string, { bytes }: Copied, elapsedMs: number): string {
  const share = bytes / fileBytes;
  const bar = "█".repeat(Math.round(share * barCells)).padEnd(barCells, "░");
  const seconds = `${(elapsedMs / 1000).toFixed(0)} s`;
  return `  ${name.padEnd(15)} ${bar} ${(share * 100).toFixed(0).padStart(3)} %  ${(bytes / 1e6).toFixed(0).padStart(4)} MB  ${seconds.padStart(5)}`;
}

function lastOf(path: string): Copied {
  const lines = readFileSync(path, "utf8").split("\n");
  const last = lines.findLast((line) => line.startsWith("{") && line.endsWith("}"));
  return last === undefined ? { bytes: 0 } : (JSON.parse(last) as Copied);
}
