import type { Inspection, Trace, TraceRequest } from "./contract/inspection.ts";
import { networkPlanSchema } from "./contract/plan.ts";
import type { Dataplane } from "./dataplane.ts";
import type { DataplaneOptions } from "./dataplane-options.ts";
import { findMissingDhcpClient } from "./dhcp/dhcp-client.ts";
import { findConflicts } from "./diagnose/find-conflicts.ts";
import { healthFindings, readHostHealth } from "./diagnose/host-health.ts";
import { traceHere } from "./diagnose/trace.ts";
import type { RecentLines } from "./linux/log.ts";
import { sysctlJournalSchema } from "./linux/sysctl.ts";
import { createHostAddresses } from "./pegasus/ends/host-addresses.ts";
import { pegasusPlanFrom } from "./pegasus-plan.ts";
import { allocationsSchema, NO_ALLOCATIONS } from "./planning/allocation.ts";
import type { ServiceFault } from "./planning/desired.ts";
import { desiredFromPlan } from "./planning/desired-from-plan.ts";
import { addressesByService } from "./planning/host-links.ts";
import { NFT_TABLE } from "./planning/names.ts";
import { observeKernel, readBaseSysctls, readDefaultLink } from "./reconcile/observed.ts";
import { emptyPlan, PLACEHOLDER_PEER, PLAN_FILE } from "./reconcile/removal.ts";
import { findWireguard } from "./tempest/find-wireguard.ts";

/** Leaves time to answer a person within five seconds. */
const PROBE_LIMIT_MS = 3_500;
/** The texts of all peers fit into a relayed answer. */
const TEXT_CHARS = 40_000;

/** Answers questions about a running data plane and its host. Changes nothing. */
export interface Inspector {
  /** Follows a connection over this host's end of a service. */
  trace(request: TraceRequest): Promise<Trace>;
  inspect(withTexts: boolean): Promise<Inspection>;
}

export function createInspector(dataplane: Dataplane, options: DataplaneOptions, log: RecentLines): Inspector {
  const { state, runner, sysctls, host } = options;
  const readPlan = async () => (await state.read(PLAN_FILE, networkPlanSchema)) ?? emptyPlan(PLACEHOLDER_PEER);
  return {
    async trace(request) {
      const [plan, { links }, observation, findings] = await Promise.all([
        readPlan(),
        observeKernel(runner),
        dataplane.observe(),
        checkHost(options),
      ]);
      const numbers = (await state.read("numbers.json", allocationsSchema)) ?? NO_ALLOCATIONS;
      return traceHere(request, {
        plan,
        pegasusPlan: pegasusPlanFrom(plan, numbers, dataplane.exits, options),
        links,
        observation,
        faults: ({ service_id }, part) => faultsOf(findings, service_id, part),
        probe: (peerId, flow) => dataplane.probe(peerId, flow, PROBE_LIMIT_MS),
        host: createHostAddresses(() => performance.now()),
        runner,
      });
    },
    async inspect(withTexts) {
      const [plan, findings] = await Promise.all([readPlan(), checkHost(options)]);
      const health = healthFindings(await readHostHealth(runner, sysctls, state.path));
      return {
        findings: [...findings, ...health].map(({ part, text }) => ({ part, text })),
        texts: withTexts
          ? [
              { name: "plan", text: cut(JSON.stringify(plan, null, 1)) },
              ...(await kernelTexts(options, host.tunnelInterface)),
              { name: "dataplane log", text: log.text },
            ]
          : [],
      };
    },
  };
}

/** The parts of the data plane that a check of the host needs. */
export type HostCheckOptions = Pick<DataplaneOptions, "state" | "runner" | "sysctls" | "host" | "pegasusPort">;

/** Something that stands in the way of services, or may soon, and what to do about it. */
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
export async function checkHost(options: HostCheckOptions): Promise<HostFinding[]> {
  const { state, runner, sysctls, host, pegasusPort } = options;
  const plan = await state.read("plan.json", networkPlanSchema);
  if (plan === undefined) return [{ part: "all", text: "no plan was ever applied on this host: start arctic-agent" }];
  const { links } = await observeKernel(runner);
  const allocations = (await state.read("numbers.json", allocationsSchema)) ?? NO_ALLOCATIONS;
  const journal = (await state.read("sysctls.json", sysctlJournalSchema)) ?? {};
  const wireguard = await findWireguard(runner);
  const desired = desiredFromPlan(
    plan,
    {
      links,
      allocations,
      leasedCidrs: addressesByService(links),
      missingDhcpClient: await findMissingDhcpClient(runner),
      missingWireguard: wireguard.backend === "none" ? wireguard.missing : undefined,
      addressOwners: new Map(),
      exitReports: new Map(),
      defaultLink: await readDefaultLink(runner),
      baseSysctl: await readBaseSysctls(sysctls, journal, links),
    },
    host,
  );
  const conflicts = await findConflicts({ runner, sysctls, config: host, pegasusPort }, { plan, desired, links });
  return [...desired.faults.map((fault) => findingFrom(fault, plan)), ...conflicts];
}

function findingFrom(
  { serviceId, part, reason }: ServiceFault,
  plan: { services: readonly { service_id: string; name: string }[] },
): HostFinding {
  const name = plan.services.find((service) => service.service_id === serviceId)?.name ?? serviceId;
  return { part, serviceId, text: `service ${name}: ${reason}` };
}

function faultsOf(findings: readonly HostFinding[], serviceId: string, part: "tcp" | "tunnel"): string[] {
  return findings
    .filter((one) => (one.part === "all" || one.part === part) && (one.serviceId ?? serviceId) === serviceId)
    .map(({ text }) => text);
}

/** None of these commands prints a key. */
async function kernelTexts({ runner }: DataplaneOptions, tunnelInterface: string): Promise<Inspection["texts"]> {
  const commands = [
    ["uname", "-a"],
    ["ip", "-d", "address"],
    ["ip", "rule"],
    ["ip", "-6", "rule"],
    ["ip", "route", "show", "table", "all"],
    ["ip", "-6", "route", "show", "table", "all"],
    ["ip", "-s", "link", "show", "dev", tunnelInterface],
    ["nft", "list", "table", "inet", NFT_TABLE],
    ["nft", "-t", "list", "ruleset"],
    ["ss", "-tin", "( sport = :61000 or dport = :61000 )"],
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
