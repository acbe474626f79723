/**
 * Networks, rules and approvals: what operators sign, and what it means.
 *
 * ```ts
 * const access = new Access(networks, rules);
 * access.check({ source, destination, protocol: PROTOCOLS.tcp, port: 443 }).rules; // the rules that allow it
 * access.connections(); // who reaches whom
 * ```
 */

export {
  Access,
  type Connection,
  isCarried,
  type ResolvedRule,
  type Selection,
  type Site,
  type Verdict,
} from "./access/access.ts";
export { approvedRoutes } from "./access/approval.ts";
export * from "./access/match.ts";
export {
  APPROVALS_REQUIRED,
  type Authored,
  foundClosedCluster,
  Policy,
  type PolicySource,
  policyBody,
  type Subject,
  signPolicy,
} from "./access/policy.ts";
export { readName, readPorts, readSelector } from "./access/readers.ts";
export { ALL, type Approval, isMappable, MOST, type Network, type Rule } from "./access/values.ts";
export { policySubjectOf } from "./kinds/policy.ts";
