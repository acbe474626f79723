import {
  type Advice,
  adviceText,
  type FaultCode,
  fault,
  faultAdvice,
  faultKey,
  faultText,
  type MissingWireguard,
} from "@arctic/core/faults";
import { lastCrashIn } from "../base/linux/last-crash.ts";
import type { RecentLines } from "../base/linux/log.ts";
import type { Runner } from "../base/linux/runner.ts";
import { INSPECTION_TIMING } from "../base/timing/diagnose.ts";
import { readHost } from "../kernel/reconcile/host-reading.ts";
import { observeKernel } from "../kernel/reconcile/observed.ts";
import {
  readAllocations,
  readExitNetworks,
  readPlan,
  readRouterFindings,
  readSysctlJournal,
} from "../kernel/reconcile/state-files.ts";
import { findConflicts, type HostState } from "../monitoring/diagnose/find-conflicts.ts";
import { readForeignChains } from "../monitoring/diagnose/foreign-ruleset.ts";
import { healthFaults, readHostHealth } from "../monitoring/diagnose/host-health.ts";
import { KernelModules } from "../monitoring/diagnose/kernel-modules.ts";
import { lostReplyFaults } from "../monitoring/diagnose/lost-replies.ts";
import { connectionLoopFaults, packetLoopFaults } from "../monitoring/diagnose/routing-loops.ts";
import { traceHere } from "../monitoring/diagnose/trace.ts";
import { uplinkFaults, withUplinks } from "../monitoring/diagnose/uplink-faults.ts";
import { factsOf } from "../pegasus/ends/flow-filter.ts";
import { createHostAddresses } from "../pegasus/ends/host-addresses.ts";
import {
  type Inspection,
  impactText,
  type Part,
  type ScopedFault,
  type Trace,
  type TraceRequest,
} from "../plan/contract/inspection.ts";
import type { NetworkPlan } from "../plan/contract/plan.ts";
import { allocate } from "../plan/desired/allocation.ts";
import type { HostInfo } from "../plan/desired/host-info.ts";
import { addressesByService } from "../plan/desired/host-links.ts";
import { NFT_TABLE } from "../plan/desired/names.ts";
import { type DesiredNamespace, desiredState } from "../plan/gateway/desired-state.ts";
import { nftTable } from "../plan/nftables/nft.ts";
import { findWireguard } from "../tempest/find-wireguard.ts";
import type { Dataplane, DataplaneOptions } from "./dataplane.ts";
import { coalesced } from "./operation-queue.ts";
import { pegasusPlanFrom } from "./pegasus-plan.ts";

/** Answers questions about a data plane and its host. Changes nothing. */

/** Limits each text, so that the texts of all peers fit into a relayed response. */
const TEXT_CHARS = 40_000;

/**
 * Returns a function that follows a connection through this host's end of a service. Concurrent traces share one
 * snapshot of the host.
 */
export function hostTracer(dataplane: Dataplane, options: DataplaneOptions): (request: TraceRequest) => Promise<Trace> {
  const survey = coalesced(() => surveyHost(dataplane, options));
  return async (request) => traceHost(request, await survey(), dataplane, options);
}

async function surveyHost(dataplane: Dataplane, options: DataplaneOptions) {
  const [host, observation, chains] = await Promise.all([
    hostState(dataplane.plan, options, dataplane.missingWireguard),
    dataplane.observe(),
    readForeignChains(options.runner),
  ]);
  // Drop the faults of whole services, because the trace evaluates the firewall for its own connection.
  const conflicts = (await findConflicts(options, host)).filter(({ serviceId }) => serviceId === undefined);
  return { host, observation, chains, conflicts };
}

async function traceHost(
  request: TraceRequest,
  { host, observation, chains, conflicts }: Awaited<ReturnType<typeof surveyHost>>,
  dataplane: Dataplane,
  options: DataplaneOptions,
): Promise<Trace> {
  const { runner } = options;
  const { plan } = host;
  const { links, routes, allocations } = host.hostInfo;
  const faultsFor = (serviceId: string, traffic: Part): Advice[] => {
    const isProbed = observation.services.some((one) => one.service_id === serviceId && one.probed_at !== undefined);
    // Ignore a closed port unless probes show that it blocks traffic.
    const proven = conflicts.filter(({ code, part }) => code !== "port_closed" || (part === "tunnel" && !isProbed));
    const stopsTraffic = ({ part }: ScopedFault<FaultCode>) => part === "all" || part === "exit" || part === traffic;
    const own = host.desired.faults.filter((one) => one.serviceId === serviceId && stopsTraffic(one));
    return [...own.map((one) => withService(one, plan)), ...proven.filter(stopsTraffic).map(faultAdvice)];
  };
  const routing = pegasusPlanFrom(plan, allocations, dataplane.pegasus.exits, options);
  const trace = await traceHere(request, {
    plan,
    links,
    routes,
    chains,
    observation,
    tunnel: dataplane.desired?.tunnel,
    hasVeth: options.host.hasInnerNamespace,
    routing,
    missingRoutes: dataplane.router.missingRoutes,
    faults: ({ service_id }, part) => faultsFor(service_id, part),
    probe: (peerId, flow) => dataplane.pegasus.probe(peerId, flow, INSPECTION_TIMING.probeLimitMs),
    host: { ...factsOf(routing), ...createHostAddresses(() => performance.now()) },
    runner,
    deleteFlows: options.deleteFlows,
  });
  return withUplinks(trace, observation.uplinks);
}

/** Reports the problems of this host. `withTexts` adds its plan, its rules and its log. */
export async function inspectHost(
  withTexts: boolean,
  dataplane: Dataplane,
  options: DataplaneOptions,
  log: RecentLines,
): Promise<Inspection> {
  const { state, sysctls } = options;
  const { plan } = dataplane;
  const host = await hostState(plan, options, dataplane.missingWireguard);
  const [modules, problems] = await Promise.all([dataplane.modules.faults(host.desired), faultsOf(host, options)]);
  const pegasus = await dataplane.pegasus.report();
  const loops = pegasus.type === "running" ? connectionLoopFaults(plan, pegasus.counters.services, Date.now()) : [];
  loops.push(...packetLoopFaults(options.setCounters));
  const health = healthFaults(await readHostHealth(sysctls, state.path));
  const findings = [
    ...modules.map(rendered),
    ...problems,
    ...loops.map(rendered),
    ...(await lostReplyFaults(host.desired.routedLans, options)).map(rendered),
    ...dataplane.router.faults.map((found) => rendered({ ...found, severity: "info" })),
    ...health.map(rendered),
    ...uplinkFaults(options.uplinks?.observe()),
  ];
  if (!withTexts) return { findings, texts: [] };
  const planText = { name: "plan", text: cut(JSON.stringify(plan, null, 1)) };
  const logText = { name: "dataplane log", text: log.text };
  const crash = lastCrashIn(state.path);
  const crashTexts = crash === undefined ? [] : [{ name: "dataplane's last crash", text: crash }];
  return { findings, texts: [planText, ...tableTexts(host), ...(await kernelTexts(options)), logText, ...crashTexts] };
}

/**
 * Finds what prevents the services of the last stored plan from working: their own faults, and other programs' settings on
 * this host. Changes nothing, and works with or without a running data plane.
 */
export async function checkHost(options: DataplaneOptions): Promise<Inspection["findings"]> {
  const plan = await readPlan(options.state);
  if (plan === undefined) return [{ part: "all", text: faultText(fault("no_plan")) }];
  const host = await hostState(plan, options, (await findWireguard(options.runner)).missing);
  const modules = await new KernelModules(options.runner).faults(host.desired);
  return [...modules.filter(({ severity }) => severity === "error").map(rendered), ...(await faultsOf(host, options))];
}

async function faultsOf(host: HostState, options: DataplaneOptions): Promise<Inspection["findings"]> {
  const { networkFaults, faults } = host.desired;
  // A network's fault is also the fault of each leg into that network. List it once.
  const ofNetworks = new Set([...networkFaults.values()].map(faultKey));
  const ofServices = faults.filter((found) => !ofNetworks.has(faultKey(found)));
  return [
    ...[...networkFaults].map(([cidr, found]) => ({
      part: "exit" as const,
      text: `network ${cidr}: ${faultText(found)}`,
    })),
    ...ofServices.map((found) => ({ part: impactText(found), text: adviceText(withService(found, host.plan)) })),
    ...new Map((await findConflicts(options, host)).map((found) => [faultKey(found), rendered(found)])).values(),
  ];
}

async function hostState(
  plan: NetworkPlan,
  options: DataplaneOptions,
  missingWireguard: MissingWireguard | undefined,
): Promise<HostState> {
  const { state, runner } = options;
  const reading = await readHost(plan, await observeKernel(runner), await readSysctlJournal(state), options);
  const hostInfo: HostInfo = {
    ...reading,
    allocations: allocate(await readAllocations(state), plan),
    exitNetworks: await readExitNetworks(state),
    unansweredNetworks: (await readRouterFindings(state)).refused,
    leasedCidrs: addressesByService(reading.links),
    missingWireguard,
    addressOwners: new Map(),
    exitReports: new Map(),
    pathMtus: new Map(),
    hasWorkersInHostNamespace: false,
  };
  return { plan, hostInfo, desired: desiredState(plan, hostInfo, options.host) };
}

const rendered = (found: ScopedFault) => ({ part: impactText(found), text: faultText(found) });

/** Renders a fault of the desired state, whose sentence does not name its service. */
function withService(found: ScopedFault<FaultCode>, plan: NetworkPlan): Advice {
  const name = plan.services.find(({ service_id }) => service_id === found.serviceId)?.name ?? found.serviceId;
  const { summary, remedies } = faultAdvice(found);
  return { summary: `service ${name}: ${summary}`, remedies };
}

/**
 * Prints the planned tables, with the set elements from the plan. Listing the kernel's tables would also load every
 * element that packets have added.
 */
function tableTexts({ desired }: HostState): Inspection["texts"] {
  const textOf = (table: DesiredNamespace["table"], prefix: string) =>
    table === undefined ? [] : [{ name: `${prefix}planned table inet ${NFT_TABLE}`, text: cut(nftTable(table())) }];
  return [...textOf(desired.host.table, ""), ...textOf(desired.inner?.table, "inside: ")];
}

/** Collects the output of commands that describe the kernel's state. None of these commands prints a key. */
async function kernelTexts({ runner, inner, host, pegasusPort }: DataplaneOptions): Promise<Inspection["texts"]> {
  const commands = [
    ["uname", "-a"],
    ["ip", "-d", "address"],
    ["ip", "rule"],
    ["ip", "-6", "rule"],
    ["ip", "route", "show", "table", "all"],
    ["ip", "-6", "route", "show", "table", "all"],
    ["nft", "-t", "list", "ruleset"],
    ["ss", "-tin", `( sport = :${pegasusPort} or dport = :${pegasusPort} )`],
  ];
  const inside = [
    ["ip", "-s", "link", "show", "dev", host.tunnelInterface],
    ...(inner === undefined ? [] : commands.slice(1, 7)),
  ];
  const textOf = async (argv: readonly string[], place: Runner, prefix = "") => {
    const { stdout, stderr } = await place.run(argv);
    return { name: prefix + argv.join(" "), text: cut(stdout + stderr) };
  };
  return Promise.all([
    ...commands.map((argv) => textOf(argv, runner)),
    ...inside.map((argv) => textOf(argv, inner?.runner ?? runner, "inside: ")),
  ]);
}

function cut(text: string): string {
  return text.length <= TEXT_CHARS
    ? text
    : `${text.slice(0, TEXT_CHARS)}\n… ${text.length - TEXT_CHARS} more characters`;
}
