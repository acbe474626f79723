export type { ActivityReport } from "./activity/contract.ts";
export { forbiddenKindOf } from "./addresses/forbidden-addresses.ts";
export type { ObservedChange } from "./compat/exports/watch.ts";
export { CONNECT_OUTCOMES } from "./contract/connect-outcomes.ts";
export { decide, type Flow, type Verdict } from "./contract/decide.ts";
export { type GatewayReport, gatewayReportSchema, type ProbedMachines } from "./contract/gateway-report.ts";
export { type HostFacts, hostFactsOf } from "./contract/host-facts.ts";
export type { HostFault, Inspection, Trace, TraceRequest } from "./contract/inspection.ts";
export type { PathRepair } from "./contract/loss-repair.ts";
export {
  type DataplaneIdentity,
  type DeviceReport,
  dataplaneIdentitySchema,
  type NetworkPlan,
  networkPlanSchema,
  type Observation,
  observationSchema,
  type PlanAccess,
  type PlanPeer,
  type PlanRoute,
  type PlanService,
  type ServiceObservation,
} from "./contract/plan.ts";
export { atOtherSites, atThisSite, type RouteTable, routeTableOf } from "./contract/route-table.ts";
export { UPLINK_STATES, type UplinkObservation } from "./contract/uplinks.ts";
export { connectDataplane } from "./control/connect.ts";
export type { DataplaneClient } from "./control/control-client.ts";
export { ControlError } from "./control/control-protocol.ts";
export { createLog, messageOf, RecentLines, readLogFormat, readLogLevel } from "./linux/log.ts";
export { createTlsIdentity, fingerprintOf, type TlsIdentity } from "./pegasus/link/certificate.ts";
export {
  FLOW_SIDES,
  type FlowGap,
  type FlowQuery,
  type FlowRecord,
  type FlowSearch,
  type FlowSide,
  type TopReport,
  type TopRequest,
  type TrafficUsage,
} from "./traffic/contract.ts";

/** Loads sd_notify(3) on demand, because it needs a native module. */
export const loadSdNotify = (): Promise<typeof import("./linux/sd-notify.ts")> => import("./linux/sd-notify.ts");
export type { Lookup, LookupRequest } from "./contract/dns/lookup.ts";
export type { PlanResolver } from "./contract/dns/resolver.ts";
