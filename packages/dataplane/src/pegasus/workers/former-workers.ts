import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdir, readFile, rm } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { basename, join } from "node:path";
import { createLineReader } from "../../base/line-reader.ts";
import { HUNG, runsEventLoop, watchForHang } from "../../base/linux/hangs.ts";
import { DroppedValues } from "../../base/linux/plausible.ts";
import { type LinkAlert, type PegasusLog, type PegasusPlan, serviceKey } from "../contract.ts";
import { NO_TOTALS, totalsAfterDeath, type WorkerTotals } from "../metrics/worker-totals.ts";
import type { ToFormerWorker } from "./successor.ts";
import { fromFormerWorkerSchema } from "./worker-message.ts";

/**
 * The workers of former data planes of this host. They outlive their parent, so that an upgrade, a restart or a crash
 * resets no flow. Each of them exits after its last flow.
 */

/** The name says where the worker's connections are: in the inner namespace, or in the host's. */
const SOCKET_NAME = /^(inside|worker)-[0-9a-f]{8}\.sock$/;

/** A new path for the socket through which a worker can be found later. */
export function newSocketPath(folder: string, hasInnerNamespace: boolean): string {
  return join(folder, `${hasInnerNamespace ? "inside" : "worker"}-${randomBytes(4).toString("hex")}.sock`);
}

/** Whether workers may have connections in the host's own namespace, because they had no inner namespace. */
export async function hasWorkersInHostNamespace(folder: string): Promise<boolean> {
  const names = await readdir(folder).catch(() => []);
  return names.some((name) => SOCKET_NAME.exec(name)?.[1] === "worker");
}

/**
 * Tells the workers that a data plane is starting, so that they wait for it. On a slow host, programming the kernel may
 * take longer than they would otherwise wait. The connections stay open until either side exits.
 */
export async function holdFormerWorkers(folder: string): Promise<void> {
  const names = await readdir(folder).catch(() => []);
  for (const name of names.filter((one) => SOCKET_NAME.test(one)))
    connect(join(folder, name))
      .on("error", () => {})
      .resume();
}

export class FormerWorkers {
  readonly #sockets = new Set<Socket>();
  readonly #totalsBySocket = new Map<Socket, WorkerTotals>();
  #plan: PegasusPlan | undefined;
  readonly #log: PegasusLog;
  readonly #dropped: DroppedValues;
  /** Called when a former worker has exited and its socket is gone. */
  onEnded: () => void = () => {};
  /** Called when the last former worker has exited. */
  onAllEnded: () => void = () => {};
  /** Called with each alert for the current workers. */
  onAlert: (alert: LinkAlert) => void = () => {};

  private constructor(log: PegasusLog, dropped: DroppedValues) {
    this.#log = log;
    this.#dropped = dropped;
  }

  /** Connects to the workers whose sockets are in the folder, and removes the sockets of dead workers. */
  static async find(folder: string, log: PegasusLog, dropped = new DroppedValues(() => {})): Promise<FormerWorkers> {
    const former = new FormerWorkers(log, dropped);
    const names = await readdir(folder).catch(() => []);
    await Promise.all(names.filter((name) => SOCKET_NAME.test(name)).map((name) => former.#find(join(folder, name))));
    if (former.isServing) log.info({ workers: former.#sockets.size }, "former_workers_found");
    return former;
  }

  get isServing(): boolean {
    return this.#sockets.size > 0;
  }

  get totals(): readonly WorkerTotals[] {
    return [...this.#totalsBySocket.values()];
  }

  /**
   * Call it when the workers of this data plane have applied the plan. The former workers then leave new flows to the
   * new workers.
   */
  apply(plan: PegasusPlan): void {
    this.#plan = plan;
    this.#send({ type: "plan", plan });
  }

  /** Passes an alert to the former workers, except the worker that has raised it. */
  alert(alert: LinkAlert, from?: Socket): void {
    const others = [...this.#sockets].filter((socket) => socket !== from);
    this.#send({ type: "alert", alert }, others);
  }

  /** Resets all flows. Resolves when the workers have exited. */
  async end(): Promise<void> {
    // Avoid `events.once`: a worker that exits at this moment resets its socket, which `once` would treat as a failure.
    const closed = [...this.#sockets].map((socket) => new Promise((resolve) => socket.once("close", resolve)));
    this.#send({ type: "end" });
    await Promise.all(closed);
  }

  async #find(path: string): Promise<void> {
    const pid = await findWorker(basename(path));
    const socket = connect(path);
    try {
      await once(socket, "connect");
    } catch {
      await rm(path, { force: true });
      return;
    }
    this.#sockets.add(socket);
    const read = createLineReader((line) => this.#receive(socket, line));
    socket.on("data", (chunk: Buffer) => {
      try {
        read(chunk);
      } catch {
        // Keep the socket, because a worker without a data plane resets its flows.
        this.#dropped.count("former worker");
      }
    });
    socket.on("error", () => {});
    const endWatch = watchForHang(runsEventLoop(pid, sendsOn(socket)), () => {
      this.#log.error({ reason: HUNG }, "former_worker_ended");
      // Kill the hung worker. It may still share the ports of the new workers, and would take some of their
      // connections.
      kill(pid);
      socket.destroy();
    });
    socket.on("close", () => {
      endWatch();
      this.#sockets.delete(socket);
      this.#alertIfDied(socket);
      this.#totalsBySocket.set(socket, totalsAfterDeath(this.#totalsBySocket.get(socket) ?? NO_TOTALS));
      void rm(path, { force: true }).then(() => this.onEnded());
      if (this.isServing) return;
      this.#log.info({}, "former_workers_ended");
      this.onAllEnded();
    });
  }

  #receive(socket: Socket, line: string): void {
    const message = this.#dropped.read("former worker", fromFormerWorkerSchema, JSON.parse(line));
    if (message === undefined) return;
    if ("alert" in message) {
      this.alert(message.alert, socket);
      this.onAlert(message.alert);
      return;
    }
    this.#totalsBySocket.set(socket, { ...NO_TOTALS, latest: message });
  }

  /** Raises an alert for each exit to which a worker still had connections when it exited. */
  #alertIfDied(socket: Socket): void {
    const counts = this.#totalsBySocket.get(socket)?.latest.services ?? [];
    const open = counts.filter(({ role, flowsOpen }) => role === "entry" && flowsOpen > 0);
    const keys = new Set(open.map(serviceKey));
    const exits = new Set(this.#plan?.services.filter((one) => keys.has(serviceKey(one))).map(({ peerId }) => peerId));
    for (const { peerId, tlsFingerprint } of this.#plan?.peers ?? [])
      if (exits.has(peerId)) this.onAlert({ fingerprint: tlsFingerprint, cause: "worker_died" });
  }

  #send(message: ToFormerWorker, sockets: Iterable<Socket> = this.#sockets): void {
    for (const socket of sockets) socket.write(`${JSON.stringify(message)}\n`);
  }
}

/**
 * Returns a function that reports whether the worker has sent anything since the last call. A live worker sends its
 * counts every second.
 */
function sendsOn(socket: Socket): () => boolean {
  let bytesBefore = 0;
  return () => {
    const hasSent = socket.bytesRead > bytesBefore;
    bytesBefore = socket.bytesRead;
    return hasSent;
  };
}

/** The process id of the worker whose last argument is the name of this socket. Undefined if no process has it. */
async function findWorker(socketName: string): Promise<number | undefined> {
  for (const pid of (await readdir("/proc")).map(Number).filter(Number.isInteger)) {
    try {
      const command = await readFile(`/proc/${pid}/cmdline`, "latin1");
      if (command.endsWith(`\0${socketName}\0`)) return pid;
    } catch {
      // The process has ended meanwhile.
    }
  }
  return undefined;
}

function kill(pid: number | undefined): void {
  try {
    if (pid !== undefined) process.kill(pid, "SIGKILL");
  } catch {
    // The process has ended meanwhile.
  }
}
