/** What decisions may read of a running peer. The agent's `LocalPeer` implements it. */

import type { ClusterNode, LicenseState, LiveRecord, PeerBody, PeerId, PeerView } from "@arctic/core";
import type { GatewayRecords, Policy } from "@arctic/core/access";
import type { LinkEnd } from "./host-port.ts";

/** The read-only parts of core's node. */
export type NodeView = Pick<ClusterNode, "registry" | "peers" | "cluster">;

/** A cluster's records, as one peer holds them. Nothing here writes a record, reads a clock or reaches another host. */
export interface RecordView {
  readonly identity: { readonly peerId: PeerId };
  readonly node: NodeView;
  /** The networks, rules and approvals in force. */
  readonly policy: Policy;
  /** The body of a peer's live record. */
  bodyOf(peer: PeerId): PeerBody | undefined;
  /** The name in the peer's record, or an empty string. */
  nameOf(peer: PeerId): string;
  isFollower(peer: PeerId): boolean;
  /** All members except this peer. */
  otherMembers(): PeerView[];
  /** The other members, except followers, which embed core and run no agent. */
  otherAgents(): PeerView[];
  planSource(): PlanSource;
}

/** The input of a plan. */
export interface PlanSource {
  readonly self: PeerId;
  /** The live service records, in any order. */
  readonly services: readonly LiveRecord[];
  readonly policy: Pick<Policy, "access" | "approvalOf" | "requiresApproval"> &
    Partial<
      Pick<
        Policy,
        | "devices"
        | "deviceRange"
        | "delegation"
        | "deviceDefaults"
        | "issuedFileOf"
        | "failovers"
        | "domains"
        | "clusterDomain"
        | "pingsGateways"
        | "gatewaysEverOf"
      >
    >;
  /** The live peer record of a peer. */
  readonly peerRecord: (peer: PeerId) => LiveRecord | undefined;
  /** Local knowledge about another peer that is not in its record. `undefined` for an unknown peer. */
  readonly peerView: (peer: PeerId) => Pick<PeerView, "standing" | "provenAddresses"> | undefined;
  readonly reportOf: (peer: PeerId) => GatewayRecords["report"];
  readonly members: readonly Pick<PeerView, "peerId" | "provenAddresses">[];
  readonly linkEndOf: (peer: PeerId) => LinkEnd | undefined;
  /** The addresses of a host name. */
  readonly resolved: (name: string) => readonly string[];
  readonly licenseState: LicenseState;
  readonly isMember: boolean;
  /** True while a restored host cannot know which of its rules, devices and services were removed since its backup. */
  readonly isRestored?: boolean;
  readonly agentPort: number;
  /** Whether the data plane serves devices with the key of a failover. */
  readonly sharesDeviceKey?: boolean;
  /** Present once this host's resolver has started. */
  readonly resolver?: { readonly is_off: boolean; readonly lans: string[] } | undefined;
  /** The port of an imported WireGuard server. */
  readonly devicePort?: number | undefined;
}
