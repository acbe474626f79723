import net from "node:net";
import { messageOf } from "@arctic/core/internal/base";
import { hasBbr } from "../../base/linux/bbr.ts";
import { DroppedValues } from "../../base/linux/plausible.ts";
import { type Pegasus, type PegasusLog, type PegasusOptions, RELAY_ENGINE } from "../contract.ts";
import { flowsAtMost } from "../shares/descriptors.ts";
import { FormerWorkers } from "./former-workers.ts";
import { openLinkIdentity } from "./identity-store.ts";
import { workerCommand, workerPathFrom } from "./worker-command.ts";
import { WorkerPool, type WorkerPoolOptions } from "./worker-pool.ts";

/** If fewer flows are possible, the log says how to raise the limit. */
const FEW_FLOWS = 4_000;

/**
 * Starts Pegasus. Opens or creates the link identity, and resolves when all workers listen.
 * @throws Error that says what is wrong with the state folder, which port is taken, or which capability is missing.
 */
export async function startPegasus(options: PegasusOptions): Promise<Pegasus> {
  const { log } = options;
  const identity = await openLinkIdentity(options.stateDir);
  const dropped = new DroppedValues((place) => log.warn({ place }, "implausible_value_dropped"));
  const former = await FormerWorkers.find(options.stateDir, log, dropped);
  former.onEnded = options.onFormerWorkerEnded ?? (() => {});
  if (!former.isServing) {
    await checkPortFree(options.linkPort, undefined);
    if (options.namespacePath === undefined) await checkPortFree(options.capturePort, "127.0.0.1");
  }
  // Check for BBR in the parent, because workers are not allowed to load the kernel module.
  const congestionControl = hasBbr() ? "bbr" : "the host's default";
  const pool = await startPool({
    workers: options.workers,
    command: workerCommand(process.execPath, workerPathFrom(import.meta.url), options.namespacePath),
    log,
    dropped,
    folder: options.stateDir,
    former,
    packetLog: options.packetLog,
    onExits: options.onExits ?? (() => {}),
    onLinks: options.onLinks ?? (() => {}),
    onDoubt: options.onDoubt ?? (() => {}),
    onFlow: options.onFlow ?? ((flow) => log.info(flow, "flow")),
    settings: {
      identity,
      drainLimitMs: options.drainLimitMs,
      linkPort: options.linkPort,
      capturePort: options.capturePort,
      flowLog: options.flowLog === true,
    },
  });
  const flows = options.workers * flowsAtMost();
  if (flows < FEW_FLOWS) {
    const todo = "raise LimitNOFILE of arctic-dataplane.service, or ulimit -Hn";
    log.warn({ flows_at_most: flows, reason: `further TCP flows bypass the proxy: ${todo}` }, "few_descriptors");
  }
  log.info(
    {
      workers: options.workers,
      relay_engine: RELAY_ENGINE,
      rights: pool.rights,
      link_port: options.linkPort,
      congestion_control: congestionControl,
      flows_at_most: flows,
    },
    "pegasus_started",
  );
  return {
    tlsFingerprint: identity.tlsFingerprint,
    relayEngine: RELAY_ENGINE,
    apply: (plan, sparesFormerWorkers) => pool.apply(plan, sparesFormerWorkers),
    retireFormerWorkers: () => pool.retireFormerWorkers(),
    counters: async () => ({ ...(await pool.counters()), flowsAtMost: flows }),
    droppedValues: () => dropped.total,
    takeUse: () => pool.takeUse(),
    setRate: (service, bitsPerSecond) => pool.setRate(service, bitsPerSecond),
    checkLinks: (fingerprint) => pool.checkLinks(fingerprint),
    yieldToward: (fingerprints) => pool.yieldToward(fingerprints),
    leave: async (drainMs) => (options.drainLimitMs === 0 ? pool.stop(drainMs) : pool.leave()),
    probe: (peerId, request, limitMs) => pool.probe(peerId, request, limitMs),
    stop: (drainMs) => pool.stop(drainMs),
  };
}

/**
 * Starts the pool, and retries once if it cannot share the ports of former workers. Linux shares a port only among
 * sockets of the same user, and workers run as root if they lack the rights to change their user. A pool that cannot
 * listen ends the former workers, so a second pool finds the ports free.
 */
async function startPool(options: WorkerPoolOptions): Promise<WorkerPool> {
  const hadFormerWorkers = options.former.isServing;
  try {
    return await WorkerPool.start(options);
  } catch (error) {
    if (!hadFormerWorkers || options.former.isServing) throw error;
    const reason = `the new workers could not listen beside them, so their connections were reset: ${messageOf(error)}`;
    options.log.warn({ reason }, "former_workers_reset");
    return WorkerPool.start(options);
  }
}

/** Ends the workers that former data planes have left in this state folder, and resets their flows. */
export async function endWorkers(stateDir: string, log: PegasusLog): Promise<void> {
  const former = await FormerWorkers.find(stateDir, log);
  await former.end();
}

/**
 * Checks that no other process uses the port. Workers share their ports, even with the workers of a former data plane,
 * so a second Pegasus of the same user would otherwise share them unnoticed.
 */
function checkPortFree(port: number, host: string | undefined): Promise<void> {
  const probe = net.createServer();
  return new Promise((resolve, reject) => {
    probe.once("error", (error: NodeJS.ErrnoException) => {
      const where = host === undefined ? `port ${port}` : `${host} port ${port}`;
      const reason =
        error.code === "EADDRINUSE" ? "another process listens there; stop it or choose another" : error.message;
      reject(new Error(`Pegasus cannot listen on ${where}: ${reason}`));
    });
    probe.listen({ port, ...(host === undefined ? {} : { host }) }, () => probe.close(() => resolve()));
  });
}
