import * as z from "zod";
import type { StateDir } from "../../base/linux/state-dir.ts";
import { sysctlJournalSchema } from "../../base/linux/sysctl.ts";
import { type NetworkPlan, networkPlanSchema } from "../../plan/contract/plan.ts";
import { allocationsSchema, NO_ALLOCATIONS } from "../../plan/desired/allocation.ts";
import { merged } from "../../plan/desired/desired.ts";
import type { DesiredNamespace } from "../../plan/gateway/desired-state.ts";
import { nftTransaction } from "../../plan/nftables/nft.ts";
import { changesBetween } from "./changes.ts";
import { NO_TABLE, NOTHING_OBSERVED } from "./observed.ts";

/** The files in the state folder that several parts of the data plane use. */

export const PLAN_FILE = "plan.json";
export const ALLOCATIONS_FILE = "numbers.json";
export const SYSCTLS_FILE = "sysctls.json";
export const EXIT_NETWORKS_FILE = "exit-networks.json";
export const ROUTER_FILE = "router.json";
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

/** Undefined if no plan was ever applied. Throws if the file is damaged. */
export const readPlan = (state: StateDir) => state.read(PLAN_FILE, networkPlanSchema);

export const readAllocations = async (state: StateDir) =>
  (await state.recall(ALLOCATIONS_FILE, allocationsSchema)) ?? NO_ALLOCATIONS;

export const readSysctlJournal = async (state: StateDir) =>
  (await state.recall(SYSCTLS_FILE, sysctlJournalSchema)) ?? {};

export const readExitNetworks = async (state: StateDir): Promise<string[]> =>
  (await state.recall(EXIT_NETWORKS_FILE, z.array(z.string()))) ?? [];

const routerFindingsSchema = z.object({
  proven: z.array(z.string()),
  refused: z.array(z.object({ destination: z.string(), network: z.string(), lan: z.string(), router: z.string() })),
});
export type RouterFindings = z.infer<typeof routerFindingsSchema>;

export const readRouterFindings = async (state: StateDir): Promise<RouterFindings> =>
  (await state.recall(ROUTER_FILE, routerFindingsSchema)) ?? { proven: [], refused: [] };

/**
 * Saves the host's two safeguards. `arctic-boot-table.service` loads them at boot, even if the data plane fails to
 * start.
 */
export async function saveForBoot(state: StateDir, { table, routes, rules }: DesiredNamespace): Promise<void> {
  await state.save("boot.nft", table && nftTransaction(table(), NO_TABLE));
  const refusing = merged({ routes: routes.filter(({ link }) => link === undefined), rules });
  const { foundations } = changesBetween(refusing, NOTHING_OBSERVED);
  for (const family of [4, 6]) {
    const own = foundations.filter((change) => change.family === family).map(({ line }) => line);
    await state.save(`boot.ip${family}`, own.length === 0 ? undefined : own.join("\n"));
  }
}
