#!/usr/bin/env node
import { readFile } from "node:fs/promises";
import { release } from "node:os";
import { join } from "node:path";
import { WITHOUT_CAPABILITY } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import { recordCrashes } from "./base/linux/last-crash.ts";
import { createBatchedLog, createLog, type Log, RecentLines } from "./base/linux/log.ts";
import { returnMemoryWhenQuiet } from "./base/linux/memory-return.ts";
import { HERE, type InnerNamespace, openInnerNamespace, type Within } from "./base/linux/namespace.ts";
import { KERNEL_ACCOUNTING } from "./base/linux/netlink/conntrack-accounting.ts";
import { openPacketLog, receivePackets } from "./base/linux/netlink/packet-log.ts";
import { isInUserNamespace, missingCapabilities, requireKernel } from "./base/linux/prerequisites.ts";
import { runOrThrow } from "./base/linux/runner.ts";
import { notifyReady } from "./base/linux/sd-notify.ts";
import { openStateDir } from "./base/linux/state-dir.ts";
import { startErrorResender } from "./kernel/reconcile/error-resender.ts";
import { returnPathKeeper } from "./kernel/reconcile/return-path-keeper.ts";
import { PEGASUS_FOLDER } from "./kernel/reconcile/state-files.ts";
import { denialCounter, denialFields } from "./monitoring/report/denials.ts";
import { TrafficMeter } from "./monitoring/traffic/traffic-meter.ts";
import { Uplinks } from "./paths/uplinks/uplinks.ts";
import { holdFormerWorkers } from "./pegasus/workers/former-workers.ts";
import { startPegasus } from "./pegasus/workers/start-pegasus.ts";
import type { Observation } from "./plan/contract/plan.ts";
import { hasCtTimeouts } from "./plan/nftables/udp-timeouts.ts";
import { removeEverything } from "./program/cleanup.ts";
import { type Config, helpText, readConfig } from "./program/config.ts";
import { connectDataplane } from "./program/control/control-client.ts";
import { type ControlHandler, groupId, requireNotRunning, serveControl } from "./program/control/control-server.ts";
import type { Dataplane, DataplaneOptions } from "./program/dataplane.ts";
import { startDataplane } from "./program/dataplane.ts";
import { checkHost, hostTracer, inspectHost } from "./program/inspection.ts";
import { kernelAccess } from "./program/kernel-access.ts";

/** The `arctic-dataplane` process: reads the configuration, runs the data plane and its control socket, and stops on a signal. */
async function main(): Promise<void> {
  const config = readConfig(process.argv.slice(2), process.env);
  switch (config.action) {
    case "help":
      process.stdout.write(helpText());
      return;
    case "version":
      process.stdout.write(`${await ownVersion()}\n`);
      return;
    case "check":
      requireRoot();
      requireKernel(release());
      process.exitCode = await check(config);
      return;
    case "rotate-tunnel-key":
      return rotateTunnelKey(config);
    case "cleanup":
      requireRoot();
      return cleanUp(config);
    case "run":
      requireRoot();
      requireKernel(release());
      return run(config);
  }
}

async function check(config: Config): Promise<number> {
  const log = createLog({ format: "text", level: "error" });
  const faults = await checkHost(await optionsFrom(config, log));
  for (const { text } of faults) process.stdout.write(`${text}\n`);
  if (faults.length === 0) process.stdout.write("nothing on this host blocks its services\n");
  return faults.length === 0 ? 0 : 1;
}

async function cleanUp(config: Config): Promise<void> {
  await requireNotRunning(config.controlSocket);
  const options = await optionsFrom(config, createLog({ format: config.logFormat, level: config.logLevel }));
  await removeEverything(options);
}

async function rotateTunnelKey({ controlSocket }: Config): Promise<void> {
  const client = await connectDataplane(controlSocket);
  const { tunnel } = await client.rotateTunnelKey();
  client.close();
  process.stdout.write(`${tunnel.public_key} is announced as the tunnel's next key\n`);
}

async function run(config: Config): Promise<void> {
  // Defer a signal until startup has finished. Without a handler, it would end the process and skip the shutdown.
  const signalled = nextSignal();
  // A log that cannot be written, because its disk is full or its reader has gone, must not stop traffic.
  process.stdout.on("error", () => {});
  const recent = new RecentLines();
  const write = (line: string) => {
    recent.add(line);
    process.stdout.write(line);
  };
  const log = createLog({ format: config.logFormat, level: config.logLevel, write });
  await requireNotRunning(config.controlSocket);
  await holdFormerWorkers(join(config.stateDir, PEGASUS_FOLDER));
  for (const capability of await missingCapabilities())
    log.warn(
      { capability, reason: `${WITHOUT_CAPABILITY[capability]}: allow it in the unit's CapabilityBoundingSet` },
      "capability_missing",
    );
  if (isInUserNamespace())
    log.info(
      {
        reason:
          "nftables may not rewrite packets here, so the tunnel finds no direct path through NAT, and uses relays",
      },
      "unprivileged_container",
    );
  const group = config.controlGroup === undefined ? undefined : await groupId(config.controlGroup);
  const access = withDenialLog(withPacketLog(withErrorResender(await optionsFrom(config, log))));
  const options = { ...access, uplinks: new Uplinks({ ...config, ...access }) };
  recordCrashes(config.stateDir, recent);
  options.inner?.keep();
  const traffic: TrafficMeter = new TrafficMeter({
    ...config,
    accounting: KERNEL_ACCOUNTING,
    routes: () => dataplane.desired?.routes,
    sysctls: options.sysctls,
    log,
    flowEventLog: createBatchedLog({ format: config.logFormat, level: config.logLevel }),
  });
  const dataplane: Dataplane = await startDataplane({
    ...options,
    startPegasus: (pegasus) => options.startPegasus({ ...pegasus, onFlow: (flow) => traffic.logProxied(flow) }),
    onKernelReady: () => notifyReady(config.notifySocket),
  });
  traffic.start();
  const handler = handlerFrom(dataplane, traffic, options, recent);
  const control = await serveControl(config.controlSocket, handler, group);
  const { pegasus, tunnel, tunnel_backend, relay_engine } = dataplane.identity;
  log.info(
    {
      version: options.version,
      control_socket: config.controlSocket,
      control_group: config.controlGroup,
      pegasus_port: pegasus.port,
      tunnel_port: tunnel.port,
      tunnel_backend,
      relay_engine,
    },
    "dataplane_started",
  );
  returnMemoryWhenQuiet();
  const signal = await signalled;
  log.info({ signal, removes: config.removeOnStop }, "dataplane_stopping");
  await control.close();
  await dataplane.stop(config.removeOnStop);
  await traffic.stop();
  log.info({}, "dataplane_stopped");
}

/** The control socket's operations: those of the data plane, and diagnostics. */
function handlerFrom(
  dataplane: Dataplane,
  traffic: TrafficMeter,
  options: DataplaneOptions,
  recent: RecentLines,
): ControlHandler {
  const counters = [options, options.inner ?? []].flat().map(({ setCounters }) => denialCounter(setCounters));
  const withDenials = (observation: Observation): Observation =>
    dataplane.plan.access === undefined
      ? observation
      : { ...observation, denied_packets: counters.reduce((sum, read) => sum + read(), 0) };
  return {
    get identity() {
      return dataplane.identity;
    },
    apply: (plan) => dataplane.apply(plan).then(withDenials),
    observe: () => dataplane.observe().then(withDenials),
    rotateTunnelKey: () => dataplane.rotateTunnelKey(),
    agentSeen: () => dataplane.agentSeen(),
    gateway: (twins) => dataplane.gateway(twins),
    activity: () => dataplane.activity,
    repairs: () => dataplane.lossRepair?.report() ?? [],
    devices: (request) => dataplane.devices(request),
    faults: async () => [...(await dataplane.faults()), ...traffic.faults()],
    traffic,
    resolver: dataplane.resolver,
    trace: hostTracer(dataplane, options),
    inspect: (withTexts) => inspectHost(withTexts, dataplane, options, recent),
  };
}

/** Opens the packet log for SYNs. Without this log, Pegasus accepts connections before the exit has connected. */
function withPacketLog(options: DataplaneOptions): DataplaneOptions {
  const packetLog = (options.inner?.within ?? HERE)(openPacketLog);
  if (packetLog === undefined) {
    const reason =
      "this kernel has no NFLOG: clients are accepted before their server, and reset if it does not answer";
    options.log.warn({ reason }, "packet_log_missing");
    return options;
  }
  return { ...options, packetLog, host: { ...options.host, packetLogGroup: packetLog.group } };
}

function withErrorResender(options: DataplaneOptions): DataplaneOptions {
  return { ...options, host: { ...options.host, errorLogGroup: startErrorResender() } };
}

function withDenialLog(options: DataplaneOptions): DataplaneOptions {
  if (options.denialLog !== true) return options;
  const groupIn = (within: Within): number | undefined => {
    const packets = within(openPacketLog);
    if (packets !== undefined)
      receivePackets(packets.fd, ({ bytes }) => options.log.info(denialFields(bytes) ?? {}, "access_denied"));
    return packets?.group;
  };
  const denialLogGroup = groupIn(options.inner?.within ?? HERE);
  const hostDenialLogGroup = options.inner && groupIn(HERE);
  return { ...options, host: { ...options.host, denialLogGroup, hostDenialLogGroup } };
}

async function optionsFrom(config: Config, log: Log): Promise<DataplaneOptions> {
  const state = await openStateDir(config.stateDir);
  const namespace = openInnerNamespace(state.path);
  const access = kernelAccess();
  const place = { hasInnerNamespace: namespace !== undefined, namespacePath: namespace?.path };
  const abilities = { isInUserNamespace: isInUserNamespace(), hasCtTimeouts: await hasCtTimeouts(access.runner) };
  return {
    ...config,
    ...access,
    inner: namespace && (await innerAccess(namespace)),
    returnPath: returnPathKeeper(access.runner, log),
    version: await ownVersion(),
    state,
    startPegasus,
    log,
    host: { ...config, ...place, ...abilities },
  };
}

async function innerAccess(namespace: InnerNamespace): Promise<DataplaneOptions["inner"]> {
  const access = { ...kernelAccess(namespace), ...namespace };
  await runOrThrow(access.runner, ["ip", "link", "set", "dev", "lo", "up"]);
  return access;
}

async function ownVersion(): Promise<string> {
  const text = await readFile(new URL("../package.json", import.meta.url), "utf8");
  const { version } = JSON.parse(text) as { version: string };
  return version;
}

function requireRoot(): void {
  if (process.getuid?.() === 0) return;
  throw new Error("arctic-dataplane configures the kernel's networking: run it as root");
}

function nextSignal(): Promise<string> {
  return new Promise((resolve) => {
    for (const signal of ["SIGTERM", "SIGINT"] as const) process.on(signal, () => resolve(signal));
  });
}

main().then(
  () => process.exit(),
  (error: unknown) => {
    process.stderr.write(`arctic-dataplane: ${messageOf(error)}\n`);
    process.exit(1);
  },
);
