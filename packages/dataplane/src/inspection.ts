import type { Inspection, Trace, TraceRequest } from "./contract/inspection.ts";
import type { NetworkPlan } from "./contract/plan.ts";
import type { Dataplane, DataplaneOptions } from "./dataplane.ts";
import { findMissingDhcpClient } from "./dhcp/dhcp-client.ts";
import { findConflicts } from "./diagnose/find-conflicts.ts";
import { healthFindings, readHostHealth } from "./diagnose/host-health.ts";
import { traceHere } from "./diagnose/trace.ts";
import type { RecentLines } from "./linux/log.ts";
import { createHostAddresses } from "./pegasus/ends/host-addresses.ts";
import { pegasusPlanFrom } from "./pegasus-plan.ts";
import type { ServiceFault } from "./planning/desired.ts";
import { desiredFromPlan } from "./planning/desired-from-plan.ts";
import { addressesByService } from "./planning/host-links.ts";
import { NFT_TABLE } from "./planning/names.ts";
import { observeKernel, readBaseSysctls, readDefaultLink } from "./reconcile/observed.ts";
import { EMPTY_PLAN, readAllocations, readPlan, readSysctlJournal } from "./reconcile/state-files.ts";
import { findWireguard } from "./tempest/find-wireguard.ts";

/** Answers questions about a data plane and its host. Changes nothing. */

/** Leaves time to answer a person within five seconds. */
const PROBE_LIMIT_MS = 3_500;
/** The texts of all peers fit into a relayed answer. */
const TEXT_CHARS = 40_000;

/** Follows a connection over this host's end of a service. */
export async function traceHost(
  request: TraceRequest,
  dataplane: Dataplane,
  options: DataplaneOptions,
): Promise<Trace> {
  const { state, runner } = options;
  const [plan = EMPTY_PLAN, { links }, observation, findings] = await Promise.all([
    readPlan(state),
    observeKernel(runner),
    dataplane.observe(),
    checkHost(options),
  ]);
  return traceHere(request, {
    plan,
    pegasusPlan: pegasusPlanFrom(plan, await readAllocations(state), dataplane.exits, options),
    links,
    observation,
    faults: ({ service_id }, part) => faultsOf(findings, service_id, part),
    probe: (peerId, flow) => dataplane.probe(peerId, flow, PROBE_LIMIT_MS),
    host: createHostAddresses(() => performance.now()),
    runner,
  });
}

/** Reports the problems of this host. With texts: also its plan, its rules and its log. */
export async function inspectHost(
  withTexts: boolean,
  options: DataplaneOptions,
  log: RecentLines,
): Promise<Inspection> {
  const { state, runner, sysctls } = options;
  const problems = await checkHost(options);
  const health = healthFindings(await readHostHealth(runner, sysctls, state.path));
  const findings = [...problems, ...health].map(({ part, text }) => ({ part, text }));
  if (!withTexts) return { findings, texts: [] };
  const plan = { name: "plan", text: cut(JSON.stringify((await readPlan(state)) ?? EMPTY_PLAN, null, 1)) };
  return { findings, texts: [plan, ...(await kernelTexts(options)), { name: "dataplane log", text: log.text }] };
}

/** A problem that blocks services now or soon, and its remedy. */
export interface HostFinding {
  /** The affected traffic. `speed`: it only slows TCP down. `nothing`: for information only. */
  readonly part: ServiceFault["part"] | "speed" | "nothing";
  /** Absent if it concerns all services. */
  readonly serviceId?: string;
  readonly text: string;
}

/**
 * Finds what prevents the services of the last stored plan from working: their own faults, and other programs' settings on
 * this host. Changes nothing, and works with or without a running data plane.
 */
export async function checkHost(options: DataplaneOptions): Promise<HostFinding[]> {
  const { state, runner, sysctls, host } = options;
  const plan = await readPlan(state);
  if (plan === undefined) return [{ part: "all", text: "no plan was ever applied on this host: start arctic-agent" }];
  const { links } = await observeKernel(runner);
  const allocations = await readAllocations(state);
  const journal = await readSysctlJournal(state);
  const desired = desiredFromPlan(
    plan,
    {
      links,
      allocations,
      leasedCidrs: addressesByService(links),
      missingDhcpClient: await findMissingDhcpClient(runner),
      missingWireguard: (await findWireguard(runner)).missing,
      addressOwners: new Map(),
      exitReports: new Map(),
      defaultLink: await readDefaultLink(runner),
      baseSysctl: await readBaseSysctls(sysctls, journal, links),
    },
    host,
  );
  const conflicts = await findConflicts(options, { plan, desired, links });
  return [...desired.faults.map((fault) => findingFrom(fault, plan)), ...conflicts];
}

function findingFrom({ serviceId, part, reason }: ServiceFault, plan: NetworkPlan): HostFinding {
  const name = plan.services.find((service) => service.service_id === serviceId)?.name ?? serviceId;
  return { part, serviceId, text: `service ${name}: ${reason}` };
}

function faultsOf(findings: readonly HostFinding[], serviceId: string, part: "tcp" | "tunnel"): string[] {
  return findings
    .filter((one) => (one.part === "all" || one.part === part) && (one.serviceId ?? serviceId) === serviceId)
    .map(({ text }) => text);
}

/** None of these commands prints a key. */
async function kernelTexts({ runner, host, pegasusPort }: DataplaneOptions): Promise<Inspection["texts"]> {
  const commands = [
    ["uname", "-a"],
    ["ip", "-d", "address"],
    ["ip", "rule"],
    ["ip", "-6", "rule"],
    ["ip", "route", "show", "table", "all"],
    ["ip", "-6", "route", "show", "table", "all"],
    ["ip", "-s", "link", "show", "dev", host.tunnelInterface],
    ["nft", "list", "table", "inet", NFT_TABLE],
    ["nft", "-t", "list", "ruleset"],
    ["ss", "-tin", `( sport = :${pegasusPort} or dport = :${pegasusPort} )`],
  ];
  return Promise.all(
    commands.map(async (argv) => {
      const { stdout, stderr } = await runner.run(argv);
      return { name: argv.join(" "), text: cut(stdout + stderr) };
    }),
  );
}

function cut(text: string): string {
  return text.length <= TEXT_CHARS
    ? text
    : `${text.slice(0, TEXT_CHARS)}\n… ${text.length - TEXT_CHARS} more characters`;
}
