import { networkPlanSchema } from "./contract/plan.ts";
import type { DataplaneOptions } from "./dataplane-options.ts";
import { findMissingDhcpClient } from "./dhcp/dhcp-client.ts";
import { findConflicts } from "./diagnose/find-conflicts.ts";
import { sysctlJournalSchema } from "./linux/sysctl.ts";
import { allocationsSchema, NO_ALLOCATIONS } from "./planning/allocation.ts";
import type { ServiceFault } from "./planning/desired.ts";
import { desiredFromPlan } from "./planning/desired-from-plan.ts";
import { addressesByService } from "./planning/host-links.ts";
import { observeKernel, readDefaultLink } from "./reconcile/observed.ts";
import { readBaseSysctls } from "./reconcile/sysctl-base.ts";
import { findWireguard } from "./tempest/find-wireguard.ts";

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
