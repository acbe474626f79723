/** The subjects of policy records. */
import type { RemovalSubject } from "./removals.ts";

/** The subject of a policy record. An approval is named by its service's id. */
export type Subject =
  | `${"network" | "name" | "device" | "issued" | "failover" | "rule" | "proxy" | "approval" | "server" | "domain" | "block" | "suspension"}:${string}`
  | RemovalSubject
  | typeof DEVICE_RANGE
  | typeof DEVICE_DEFAULTS
  | typeof CLUSTER_DOMAIN
  | typeof DELEGATION
  | typeof APPROVALS_REQUIRED;

/** Once a record of this subject counts, every service needs an approval. */
export const APPROVALS_REQUIRED = "setting:approvals";

/** The range that new devices get their addresses from. */
export const DEVICE_RANGE = "setting:device-range";

/** The default settings of devices' WireGuard files. A device can override them. */
export const DEVICE_DEFAULTS = "setting:device-defaults";

/** The DNS domain of the cluster's servers, devices and gateways. */
export const CLUSTER_DOMAIN = "setting:cluster-domain";

/** The terms within which gateways enrol people's devices. A person is blocked by the subject `block:PERSON-ID`. */
export const DELEGATION = "setting:sign-in";
