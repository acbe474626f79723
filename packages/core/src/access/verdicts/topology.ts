/** The cluster as a verdict sees it, and the verdict's parts. */
import type { IpAddress } from "../../encoding/cidr.ts";
import type { PeerId } from "../../identity/id.ts";
import type { Access } from "../access.ts";
import type { Gateways } from "../gateways.ts";
import type { Traffic } from "../match.ts";
import type { Site } from "../sites.ts";

/** A path from one host to another, for a service or into a network. */
export interface HopLeg {
  readonly serviceId: string;
  readonly name?: string;
  readonly peerId: string;
  /** True if the leg carries traffic that rules allow, and false if it belongs to a service. */
  readonly byRules?: boolean | undefined;
  readonly refuse?: string;
}

/** One host's verdict on a connection. `ignored` means that the host's own routes handle the connection. */
export type HopVerdict =
  | {
      readonly type: "refused" | "ignored";
      /** The code of the fault that `reason` describes. */
      readonly code?: string;
      readonly reason: string;
      readonly leg?: HopLeg | undefined;
      /** True if a rule allows the connection between a device and that device's own site. */
      readonly isAllowed?: true;
    }
  | {
      readonly type: "carried";
      /** The alternatives, in the order of their priority. */
      readonly legs: readonly [HopLeg, ...HopLeg[]];
      readonly source: IpAddress;
      readonly destination: IpAddress;
    };

/** A host on a connection's path. */
export interface Hop {
  /** Decides a connection that starts at this host's site or, given `serviceId`, arrives over the leg with that id. */
  decide(traffic: Traffic, serviceId?: string): HopVerdict;
  /** Translates an address to the address that the machine has at this host's site. */
  atItsSite(address: IpAddress): IpAddress;
  isHostAddress(address: IpAddress): boolean;
  /** False if some of the host's addresses or settings are unknown, so that its real verdicts may differ. */
  readonly isFullyKnown: boolean;
}

/** The cluster that a connection crosses. */
export interface Topology {
  /** The host that answers the question. */
  readonly self: PeerId;
  readonly access: Access;
  readonly gateways: Gateways;
  /** The source peers of all services. */
  readonly serviceSources: readonly PeerId[];
  hopAt(peer: PeerId): Hop;
  isDown(peer: PeerId): boolean;
  /** Returns the forwarded domains that allow this connection from a gateway's resolver to their servers. */
  domainsAllowing?(traffic: Traffic): readonly string[];
}

/** Whether a connection passes. */
export interface Followed {
  readonly is_allowed: boolean;
  /** Present if the connection is allowed only because it never enters Arctic. */
  readonly is_unfiltered?: true | undefined;
  /** The networks of the client and the server. */
  readonly from: string | undefined;
  readonly to: string | undefined;
  readonly rules: string[];
  readonly services: string[];
  /** The verdict in words, with advice on what to do. */
  readonly reason: string;
}

export interface Asked {
  readonly traffic: Traffic;
  /** The client's network. */
  readonly lan: Site | undefined;
  readonly to: Site | undefined;
}

/** What happens to a connection that enters at one gateway. */
export interface Outcome {
  readonly type: HopVerdict["type"];
  readonly code?: string | undefined;
  readonly reason: string;
  readonly entry: PeerId;
  readonly services: string[];
  /** Caveats that make the verdict uncertain. */
  readonly notes: readonly string[];
}
