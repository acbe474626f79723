export { forbiddenKindOf } from "./base/addresses/forbidden-addresses.ts";
export { lastCrashIn, recordCrashes } from "./base/linux/last-crash.ts";
export { createLog, RecentLines, readLogFormat, readLogLevel } from "./base/linux/log.ts";
export type { ActivityReport } from "./base/path-reports.ts";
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
} from "./monitoring/traffic/contract.ts";
export { createTlsIdentity, fingerprintOf, type TlsIdentity } from "./pegasus/link/certificate.ts";
export { CONNECT_OUTCOMES } from "./plan/contract/connect-outcomes.ts";
export { decide, type Flow, type Verdict } from "./plan/contract/decide.ts";
export { type GatewayReport, gatewayReportSchema, type ProbedMachines } from "./plan/contract/gateway-report.ts";
export { type HostFacts, hostFactsOf } from "./plan/contract/host-facts.ts";
export type { HostFault, Inspection, Trace, TraceRequest } from "./plan/contract/inspection.ts";
export type { PathRepair } from "./plan/contract/loss-repair.ts";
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
} from "./plan/contract/plan.ts";
export { atOtherSites, atThisSite, type RouteTable, routeTableOf } from "./plan/contract/route-table.ts";
export { UPLINK_STATES, type UplinkObservation } from "./plan/contract/uplinks.ts";
export { connectDataplane, type DataplaneClient } from "./program/control/control-client.ts";
export { ControlError } from "./program/control/control-protocol.ts";

/** Loads sd_notify(3) on demand, because it needs a native module. */
export const loadSdNotify = (): Promise<typeof import("./base/linux/sd-notify.ts")> =>
  import("./base/linux/sd-notify.ts");
export type { Lookup, LookupRequest } from "./plan/contract/lookup.ts";
export type { PlanResolver } from "./plan/contract/resolver.ts";
