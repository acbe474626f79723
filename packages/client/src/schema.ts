/** The routes of the API with the schemas of their requests and replies. The agent serves the same table. */

export * from "./schema/access.ts";
export * from "./schema/bootstrap.ts";
export * from "./schema/change-set.ts";
export * from "./schema/cluster.ts";
export * from "./schema/common/fields.ts";
export * from "./schema/common/operation.ts";
export * from "./schema/common/problem.ts";
export * from "./schema/credential.ts";
export * from "./schema/device.ts";
export * from "./schema/event.ts";
export * from "./schema/health.ts";
export { MAX_IMPORTED } from "./schema/imported-server.ts";
export * from "./schema/license.ts";
export * from "./schema/monitoring/flows.ts";
export * from "./schema/monitoring/link-history.ts";
export * from "./schema/monitoring/matrix.ts";
export * from "./schema/monitoring/overview.ts";
export * from "./schema/monitoring/top.ts";
export * from "./schema/names.ts";
export * from "./schema/network.ts";
export * from "./schema/operations.ts";
export * from "./schema/peer.ts";
export * from "./schema/report.ts";
export * from "./schema/revocation.ts";
export * from "./schema/rule.ts";
export * from "./schema/service.ts";
export * from "./schema/service-body.ts";
export * from "./schema/sign-in.ts";
export {
  type HandOver,
  type SuccessionClaim,
  type SuccessorAdmission,
  successionClaimSchema,
} from "./schema/succession.ts";
export * from "./schema/ticket.ts";
