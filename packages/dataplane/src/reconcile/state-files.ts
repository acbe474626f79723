import { type NetworkPlan, networkPlanSchema } from "../contract/plan.ts";
import type { StateDir } from "../linux/state-dir.ts";
import { sysctlJournalSchema } from "../linux/sysctl.ts";
import { allocationsSchema, NO_ALLOCATIONS } from "../planning/allocation.ts";

/** The files in the state folder that several parts of the data plane use. */

export const PLAN_FILE = "plan.json";
export const ALLOCATIONS_FILE = "numbers.json";
export const SYSCTLS_FILE = "sysctls.json";
export const PEGASUS_FOLDER = "pegasus";

/** The plan of a host that carries nothing. */
export const EMPTY_PLAN: NetworkPlan = {
  format: 1,
  peer_id: `peer_${"0".repeat(26)}`,
  peers: [],
  services: [],
  cluster_endpoints: [],
  agent_ports: [],
};

/** Undefined if no plan was ever applied. */
export const readPlan = (state: StateDir) => state.read(PLAN_FILE, networkPlanSchema);

export const readAllocations = async (state: StateDir) =>
  (await state.read(ALLOCATIONS_FILE, allocationsSchema)) ?? NO_ALLOCATIONS;

export const readSysctlJournal = async (state: StateDir) => (await state.read(SYSCTLS_FILE, sysctlJournalSchema)) ?? {};
