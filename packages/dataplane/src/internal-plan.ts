/** The plan's contract, without any IO. It serves Arctic's control plane, and may change in any version. */

export { decide } from "./plan/contract/decide.ts";
export {
  type GatewayReport,
  gatewayReportSchema,
  PLAN_LEVEL,
  type ProbedMachines,
} from "./plan/contract/gateway-report.ts";
export { hostFactsOf } from "./plan/contract/host-facts.ts";
export type { NetworkPlan, PlanAccess, PlanPeer, PlanRoute, PlanService } from "./plan/contract/plan.ts";
export type { PlanResolver } from "./plan/contract/resolver.ts";
export { atThisSite, routeTableOf } from "./plan/contract/route-table.ts";
