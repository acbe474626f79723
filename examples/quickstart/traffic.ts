import { readFileSync } from "node:fs";
import { join } from "node:path";
import { type Arctic, within } from "./cluster.ts";
import { type Finished, finish } from "./host/command.ts";
import { startProcess } from "./host/processes.ts";
import { addresses, type World } from "./host/world.ts";
import { checkout, logPath, type Run } from "./run.ts";
import { poll } from "./state.ts";

/** The result of a successful transfer. */
export type Transfer = { amount: string; rate: string; proof: string };

const programs = join(checkout, "examples/quickstart/programs");
export const tcpPort = "9000";
const udpPort = "9001";
export const closedPort = "5432";

export async function startServer(run: Run, world: World): Promise<void> {
  const path = logPath(run, "server");
  const argv = [process.execPath, join(programs, "server.ts")];
  const namespace = world.namespaceByPlace.server;
  run.processes.push(startProcess(run.inventory, { name: "server", namespace, argv, logPath: path }));
  await poll(10_000, async () =>
    eventsOf(path).some(({ event }) => event === "ready") ? undefined : "the server has not started",
  );
}

/** Throws if the client reaches the server without the cluster, since traffic would then prove nothing. */
export async function expectUnreachable(run: Run, world: World): Promise<void> {
  const [download, ping] = await Promise.all([
    inClient(run, world, downloadArgv(addresses.server, "no-way", 1, 1)),
    inClient(run, world, ["ping", "-n", "-c", "1", "-W", "1", addresses.server]),
  ]);
  if (download.code === 0 || ping.code === 0) throw new Error("the client reaches the server without the cluster");
}

/**
 * Throws if the guest reaches the server, or cannot reach the backbone. A service's route covers the guest, but the
 * firewall blocks the guest.
 */
export async function expectGuestBarred(run: Run, world: World): Promise<void> {
  const asGuest = (argv: readonly string[]) =>
    finish(within(world.namespaceByPlace.guest, argv), { timeoutMs: 30_000, signal: run.signal });
  const [download, ping, outside] = await Promise.all([
    asGuest(downloadArgv(addresses.serverSecond, "guest", 1, 1)),
    asGuest(["ping", "-n", "-c", "1", "-W", "1", addresses.serverSecond]),
    asGuest(["ping", "-n", "-c", "1", "-w", "15", addresses.beta]),
  ]);
  if (download.code === 0 || ping.code === 0) throw new Error("the guest reaches the server through the firewall");
  if (outside.code !== 0) throw new Error("the guest does not reach the backbone, so its network does not work");
}

/**
 * Throws unless the client is refused at a port that the rule does not name, and `arctic access check` agrees. The
 * server's own gateway must reach that port: otherwise a refusal would prove nothing.
 */
export async function expectPortClosed(run: Run, world: World, arctic: Arctic): Promise<string> {
  const argv = (server: string) => downloadArgv(server, "closed", 1, 10, closedPort);
  const [verdict, nearby, ...attempts] = await Promise.all([
    arctic.finish("access", "check", addresses.client, addresses.server, `tcp/${closedPort}`),
    finish(within(world.namespaceByPlace.gamma, argv(addresses.server)), { signal: run.signal }),
    inClient(run, world, argv(addresses.server)),
    inClient(run, world, argv(addresses.serverV6)),
  ]);
  if (nearby.code !== 0) throw new Error(`the server does not answer its own gateway on port ${closedPort}`);
  for (const attempt of attempts) {
    const { error = "it got an answer" } = reportOf(attempt) as { error?: string };
    if (!error.startsWith("connect E")) throw new Error(`the client was not refused: ${error}`);
  }
  if (verdict.code !== 1 || verdict.stdout === "")
    throw new Error(`arctic access check: exit ${verdict.code}\n${verdict.stdout}${verdict.stderr}`);
  return "the server listens there, but the client is refused; arctic access check agrees";
}

/**
 * Downloads `bytes` over TCP. Throws if client and server do not report the same SHA-256.
 * @param fullSpeedFile if given, the client reads slowly until this file exists
 */
export async function download(
  run: Run,
  world: World,
  host: string,
  bytes: number,
  fullSpeedFile?: string,
): Promise<Transfer & { seen: string; own: string }> {
  const seed = `${run.id}-${host}-${bytes}`;
  const argv = [...downloadArgv(host, seed, bytes, 120), ...(fullSpeedFile === undefined ? [] : [fullSpeedFile])];
  const got = reportOf(await inClient(run, world, argv, 130_000)) as {
    bytes: number;
    sha256: string;
    local_address: string;
    elapsed_ms: number;
    error?: string;
  };
  if (got.error !== undefined) throw new Error(`after ${got.bytes} of ${bytes} bytes: ${got.error}`);
  const sent = await servedEvent(run, seed);
  if (got.bytes !== bytes || got.sha256 !== sent.sha256) {
    throw new Error(
      `${got.bytes} of ${bytes} bytes arrived, SHA-256 ${got.sha256}, but the server sent ${sent.sha256}`,
    );
  }
  return {
    amount: `${(bytes / 1e6).toFixed(0)} MB`,
    rate: `${((bytes * 8) / got.elapsed_ms / 1e3).toFixed(0)} Mbit/s`,
    proof: `SHA-256 ${got.sha256.slice(0, 12)}… at both ends`,
    seen: sent.remote_address,
    own: got.local_address,
  };
}

/** Downloads through the transparent service. Throws if the server did not see the client's own address. */
export async function downloadTransparently(run: Run, world: World, host: string, bytes: number): Promise<Transfer> {
  const { seen, own, ...carried } = await download(run, world, host, bytes);
  if (own !== addresses.clientSecond || seen !== own)
    throw new Error(`the client is ${own}, but the server saw ${seen}`);
  return { ...carried, proof: `the server saw ${seen}, the client's own address` };
}

/** Sends `count` datagrams. Throws if not all come back unchanged. */
export async function exchangeDatagrams(run: Run, world: World, host: string, count: number): Promise<Transfer> {
  const argv = [process.execPath, join(programs, "datagrams.ts"), host, udpPort, String(count)];
  const { answered, sent, elapsed_ms } = reportOf(await inClient(run, world, argv)) as {
    answered: number;
    sent: number;
    elapsed_ms: number;
  };
  if (answered !== count)
    throw new Error(`${answered} of ${count} datagrams were answered (${sent} sent, each up to 3 times)`);
  return {
    amount: `${answered} of ${count} answered`,
    rate: `${(answered / (elapsed_ms / 1e3)).toFixed(0)} a second`,
    proof: `all replies match; ${sent - count} retransmitted`,
  };
}

/** Sends ICMP echo requests. Throws if fewer than `count` are answered within 15 s. */
export async function echo(run: Run, world: World, host: string, count: number): Promise<Transfer> {
  const { code, stdout, stderr } = await inClient(run, world, [
    "ping",
    "-n",
    "-c",
    String(count),
    "-i",
    "0.2",
    "-w",
    "15",
    host,
  ]);
  const [, transmitted, received] = /(\d+) packets transmitted, (\d+) received/.exec(stdout) ?? [];
  const [, average] = /= [\d.]+\/([\d.]+)\//.exec(stdout) ?? [];
  if (code !== 0 || Number(received) < count)
    throw new Error(`${received ?? 0} of ${count} echoes were answered\n${stderr.trim()}`);
  return {
    amount: `${received} of ${count} answered`,
    rate: `${average} ms round trip`,
    proof: `${transmitted} sent`,
  };
}

export function downloadArgv(host: string, seed: string, bytes: number, seconds: number, port = tcpPort): string[] {
  return [process.execPath, join(programs, "download.ts"), host, port, seed, String(bytes), String(seconds)];
}

function inClient(run: Run, world: World, argv: readonly string[], timeoutMs = 30_000) {
  return finish(within(world.namespaceByPlace.client, argv), { timeoutMs, signal: run.signal });
}

/** Parses the JSON report that a program printed. Throws if there is none. */
function reportOf({ stdout, stderr }: Finished): unknown {
  if (!stdout.startsWith("{")) throw new Error(`the program ended without a report: ${stderr.trim()}`);
  return JSON.parse(stdout);
}

type ServerEvent = { event: string; seed?: string; sha256: string; remote_address: string };

/** Waits for the server's report of a download. It comes from the server's log, not through the cluster. */
async function servedEvent(run: Run, seed: string): Promise<ServerEvent> {
  const find = () => eventsOf(logPath(run, "server")).find((one) => one.event === "served" && one.seed === seed);
  await poll(5_000, async () => (find() === undefined ? "the server has not reported the download" : undefined));
  return find() as ServerEvent;
}

function eventsOf(path: string): ServerEvent[] {
  const lines = readFileSync(path, "utf8").split("\n");
  return lines.filter((line) => line.startsWith("{")).map((line) => JSON.parse(line) as ServerEvent);
}
