export { CONNECT_OUTCOMES } from "./contract/connect-outcomes.ts";
export type { Inspection, Trace, TraceRequest } from "./contract/inspection.ts";
export {
  type DataplaneIdentity,
  dataplaneIdentitySchema,
  type NetworkPlan,
  networkPlanSchema,
  type Observation,
  observationSchema,
  type PlanPeer,
  type PlanRoute,
  type PlanService,
  type ServiceObservation,
} from "./contract/plan.ts";
export type { DataplaneClient } from "./control/control-client.ts";
export { ControlError } from "./control/control-protocol.ts";
export { connectDataplane, type ObservedChange } from "./deprecated.ts";
export { RecentLines } from "./linux/log.ts";
export { createTlsIdentity, fingerprintOf, type TlsIdentity } from "./pegasus/link/certificate.ts";
