/**
 * Serves peers of 0.2 to 0.5: says what a peer can do. Other code asks for a capability, and never for a version or a
 * feature. A capability can be deleted once the releases before it are no longer supported.
 */
import type { PeerBody } from "../kinds/peer.ts";

/** The abilities that some supported release lacks. */
export interface Capabilities {
  /** Since 0.3. The peer applies networks, rules and approvals. */
  readonly knowsNetworks: boolean;
  /** Since 0.4, for agent and data plane. The peer reports on its site, and reads the reports of other gateways. */
  readonly reportsSite: boolean;
  /** Since 0.4, for agent and data plane. The peer accepts TCP that arrives through the tunnel. */
  readonly acceptsTunnelledTcp: boolean;
  /** Since 0.4. The peer follows a network to its new name. */
  readonly knowsRenames: boolean;
  /** Since 0.4. The peer publishes its faults with codes. A 0.3 peer publishes only some, as sentences. */
  readonly reportsFaultCodes: boolean;
  /**
   * Since 0.4. All devices of a gateway share one service from or to the peer. A 0.3 peer derives one for each device.
   */
  readonly knowsDevices: boolean;
  /** Since 0.5. The peer enforces removals. A 0.4 peer follows the latest record of each subject. */
  readonly enforcesRevocations: boolean;
  /** Since 0.5. The peer sends a device's traffic to the gateway that has its session. */
  readonly followsFailovers: boolean;
  /** Since 0.6. The peer enforces the records of a change set together. An earlier peer enforces each as it arrives. */
  readonly knowsChangeSets?: boolean;
  /** Since 0.6. The peer applies a rule that expires. An earlier peer ignores such a rule. */
  readonly knowsRuleExpiry?: boolean;
  /** Since 0.6. The peer keeps the removals of a credential whose other decisions were undone. */
  readonly keepsRemovals?: boolean;
  /** Since 0.6. The peer applies named servers, forwarded domains and enrolled devices. An earlier peer ignores them. */
  readonly knowsNames?: boolean;
  /** Since 0.7. The peer applies rules that name a gateway. */
  readonly knowsGatewayRules?: boolean;
  /** Since 0.8. The peer applies rules that name a gateway by its id. */
  readonly knowsGatewayIds?: boolean;
}

/** Returns what a peer can do, according to its own record. A peer without a record has no capabilities. */
export function capabilitiesOf(body: PeerBody | undefined): Capabilities {
  const features = featuresIn(body);
  // A peer cannot announce `gateway` before it has a data plane, so its absence says nothing until then.
  const awaitsDataplane = body !== undefined && body.pegasus === undefined;
  return {
    knowsNetworks: features.includes("access"),
    reportsSite: features.includes("gateway"),
    acceptsTunnelledTcp: features.includes("gateway") || awaitsDataplane,
    knowsRenames: features.includes("names"),
    reportsFaultCodes: features.includes("names"),
    knowsDevices: features.includes("devices"),
    enforcesRevocations: features.includes("revocations"),
    followsFailovers: features.includes("revocations"),
    knowsChangeSets: features.includes("changes"),
    knowsRuleExpiry: features.includes("changes"),
    keepsRemovals: features.includes("changes"),
    knowsGatewayRules: features.includes("hosts"),
    knowsGatewayIds: features.includes("host-ids"),
    knowsNames: features.includes("changes"),
  };
}

/**
 * True if a peer's record lists the feature.
 * @deprecated Use `capabilitiesOf`.
 */
export function hasFeature(
  body: PeerBody | undefined,
  feature: "access" | "gateway" | "names" | "devices" | "revocations",
): boolean {
  return featuresIn(body).includes(feature);
}

/** True for the record of an agent before 0.3. Such an agent lists no features, but it has a certificate. */
export function isAgentWithoutFeatures({ agent_version, tls_fingerprint }: PeerBody): boolean {
  return /^0\.[0-2]\./.test(agent_version) && !/^0+$/.test(tls_fingerprint);
}

function featuresIn(body: PeerBody | undefined): readonly unknown[] {
  const { features } = (body ?? {}) as { readonly features?: unknown };
  return Array.isArray(features) ? features : [];
}
