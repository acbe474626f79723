import { randomBytes } from "node:crypto";
import { mkdir, readdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { figure, markdownTable, type Row, row } from "../support/report.ts";
import { attempt } from "../support/side-by-side.ts";
import { nameOf, type WanLine } from "../wan/lines.ts";
import { watchLoad } from "./load.ts";
import { NO_SLOWER } from "./targets.ts";
import { type OfficeTestbed, type Opener, serverOf } from "./testbeds.ts";
import { isPlain, WAY_TITLES, type Way } from "./trials.ts";

/** Measures a real application: Samba's smbclient copies a folder of small files from smbd. */

export interface Copy {
  readonly line: WanLine;
  readonly way: Way;
  /** The run time of smbclient, or NaN if it failed. */
  readonly seconds: number;
}

const FILES = 500;
const FILE_BYTES = 4_000;
const START_LIMIT_MS = 60_000;

/** Starts a server for each path and contender. The returned function runs all transfers concurrently. */
export async function prepareCopies(open: Opener, lines: readonly WanLine[], ways: readonly Way[]) {
  const prepare = async (line: WanLine, way: Way) => {
    const name = `${nameOf(line)}: smb, ${WAY_TITLES[way]}`;
    const testbed = await open({ line, way });
    const config = testbed && (await attempt(name, () => serveFiles(testbed.world)));
    return async (): Promise<Copy> => {
      const seconds = testbed && config ? await attempt(name, () => copy(name, testbed, config, way)) : undefined;
      await testbed?.destroy();
      return { line, way, seconds: seconds ?? Number.NaN };
    };
  };
  const copies = await Promise.all(lines.flatMap((line) => ways.map((way) => prepare(line, way))));
  return (): Promise<Copy[]> => Promise.all(copies.map((run) => run()));
}

export function copyTargetsOf(copies: readonly Copy[]): Row[] {
  return [...Map.groupBy(copies, ({ line }) => line)].flatMap(([line, ofLine]) => {
    const ours = ofLine.find(({ way }) => way === "arctic");
    const plain = ofLine.filter(({ way }) => isPlain(way));
    const least = Math.min(...plain.map(({ seconds }) => seconds));
    const rival = plain.find(({ seconds }) => Object.is(seconds, least));
    if (ours === undefined || rival === undefined) return [];
    return row(`${nameOf(line)}: smb`, "s", ours.seconds, WAY_TITLES[rival.way], least, { atMost: NO_SLOWER.factor });
  });
}

export function copyTablesOf(copies: readonly Copy[]): string[] {
  if (copies.length === 0) return [];
  const head = ["WAN path", ...new Set(copies.map(({ way }) => WAY_TITLES[way]))];
  const body = [...Map.groupBy(copies, ({ line }) => line)].map(([line, ofLine]) => [
    nameOf(line),
    ...ofLine.map(({ seconds }) => figure(seconds)),
  ]);
  return [
    `The time in which \`smbclient\` copies ${FILES} files of ${FILE_BYTES / 1000} kB, in seconds.`,
    markdownTable(head, body),
  ];
}

/**
 * Runs smbd in the server's namespace, with all of its state in the testbed's folder. Returns its configuration file.
 */
async function serveFiles(world: World): Promise<string> {
  const share = join(world.folder, "share");
  const state = join(world.folder, "samba");
  for (const folder of [share, state]) await mkdir(folder, { mode: 0o755 });
  for (let at = 0; at < FILES; at += 1) await writeFile(join(share, `${at}.dat`), randomBytes(FILE_BYTES));
  const folders = [
    "private dir",
    "lock directory",
    "state directory",
    "cache directory",
    "pid directory",
    "ncalrpc dir",
  ];
  const settings = [
    "[global]",
    ...folders.map((name) => `${name} = ${state}`),
    `log file = ${state}/log`,
    "server role = standalone server",
    "smb ports = 445",
    "disable netbios = yes",
    "load printers = no",
    // Only root may enter the testbed's folder.
    "guest account = root",
    "map to guest = bad user",
    "[share]",
    `path = ${share}`,
    "guest ok = yes",
    "read only = yes",
  ];
  const config = await world.file("smb.conf", `${settings.join("\n")}\n`);
  // On exit, smbd signals its whole process group, so it gets its own group. Without --daemon, smbd would serve its
  // standard input.
  const flags = ["--daemon", "--foreground", "--no-process-group", "--debug-stdout", "-s", config];
  const smbd = world.start("server", "setsid", "smbd", ...flags);
  const endsAt = performance.now() + START_LIMIT_MS;
  while ((await world.inside("server", "ss", "-Hltn", "sport", "445")) === "") {
    if (smbd.process.exitCode !== null || performance.now() > endsAt)
      throw new Error(`smbd did not start:\n${smbd.output()}`);
    await sleep(200);
  }
  return config;
}

/** Returns the duration in seconds. Throws if a file is missing. */
async function copy(name: string, { world, crossed }: OfficeTestbed, config: string, way: Way): Promise<number> {
  const target = join(world.folder, "copied");
  await mkdir(target);
  const startedAt = performance.now();
  const before = crossed();
  const load = watchLoad();
  const commands = `lcd "${target}"; prompt off; mget *`;
  const client = world.start("client", "smbclient", `//${serverOf(way)}/share`, "-s", config, "-N", "-c", commands);
  await client.ended;
  const seconds = (performance.now() - startedAt) / 1000;
  const copied = (await readdir(target)).length;
  if (client.process.exitCode !== 0 || copied !== FILES)
    throw new Error(`smbclient copied ${copied} of ${FILES} files:\n${client.output().slice(-500)}`);
  const kb = (direction: "down" | "up") => figure((crossed()[direction] - before[direction]) / 1000);
  const usage = `WAN traffic ${kb("down")} kB down and ${kb("up")} kB up, CPU load ${load().toFixed(2)}`;
  process.stderr.write(`${name}: ${FILES} files in ${figure(seconds)} s, ${usage}\n`);
  return seconds;
}
