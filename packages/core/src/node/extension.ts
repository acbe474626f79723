/** The one way in which optional code joins a node. A bundle contains only the extensions of the factories that it uses. */

import type { Dialer } from "./connections/dialer.ts";
import type { FlowControl } from "./connections/flow-control.ts";
import type { Heartbeats } from "./dissemination/heartbeats.ts";
import type { SyncChecks } from "./dissemination/sync-checks.ts";
import type { Extras } from "./extras.ts";
import type { ReachabilityEvents, ReachabilityReports } from "./failure-detection/reachability-reports.ts";
import type { Apply } from "./replication/apply.ts";
import type { OwnRecords } from "./replication/own-records.ts";
import type { NodeState, RuleHooks } from "./state/state.ts";

/** The components that an extension may use. The functions work once the node is constructed. */
export interface NodeParts {
  readonly state: NodeState;
  readonly apply: Apply;
  readonly own: OwnRecords;
  dialer(): Dialer;
  heartbeats(): Heartbeats;
  flowControl(): FlowControl;
}

/** The places at which a node calls optional code. At most one extension sets each hook. */
export interface Hooks extends RuleHooks {
  readonly extras?: Extras;
  readonly syncChecks?: SyncChecks;
  createReports?(events: ReachabilityEvents): ReachabilityReports;
}

export type Extension = (parts: NodeParts) => Hooks;
