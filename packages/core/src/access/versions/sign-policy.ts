/** Signs policy records. */
import type { JsonObject } from "../../encoding/json.ts";
import { type ClusterId, type PeerId, ulidOf } from "../../identity/id.ts";
import { policySubjectOf } from "../../kinds/policy.ts";
import { issueRecord, type LiveRecord, type SignedRecord, VERSION_PER_MS, versionAt } from "../../registry/record.ts";
import { admitPeer, createClient, type Decider } from "../../trust/sign-decision.ts";
import type { Basis } from "./basis.ts";
import type { Subject } from "./subjects.ts";

/**
 * Signs a subject's new value, or its deletion if there is no value. `by.after` is {@link Policy.changedAt} of the
 * subject. Any operator with the scope may replace or delete another operator's record.
 * @param notes further fields of the body, which a peer ignores if it does not know them
 * @param basis from {@link Policy.basisFor}. A record without a basis replaces all earlier records, but never
 * reinstates a key.
 */
export function signPolicy(
  by: Decider,
  subject: Subject,
  value: object | undefined,
  notes: object = {},
  basis?: Basis,
): SignedRecord {
  const { crypto, operator, customerId, now, after = 0, batch, setSize } = by;
  const version = Math.max(Math.floor(now), after + 1) * VERSION_PER_MS;
  // The stamp decreases over time, so a peer that keeps only the lowest ids of an owner keeps the latest records.
  const id = `${String(Number.MAX_SAFE_INTEGER - version).padStart(16, "0")}:${subject}`;
  const content = {
    body: policyBody(value, notes),
    ...(batch && { batch }),
    ...(setSize && { set_size: setSize }),
    ...(basis && { basis: JSON.parse(JSON.stringify(basis)) }),
  };
  return issueRecord(crypto, operator, { kind: "policy", id, version, customerId }, content);
}

/**
 * Signs a record that makes a rule's TCP bypass the proxy and use the tunnel. It is a separate record, so that a peer
 * that does not know the setting still accepts the rule. It refers to the rule's record by signature, so no other rule
 * of the same name inherits the setting.
 */
export function signNoProxy(by: Decider, rule: SignedRecord): SignedRecord {
  const name = policySubjectOf(rule.id).slice("rule:".length);
  return signPolicy({ ...by, now: versionAt(rule.version), after: 0 }, `proxy:${name}`, noProxyValue(rule));
}

/** The value that {@link signNoProxy} signs. */
export function noProxyValue({ signature }: SignedRecord): object {
  return { proxy: false, rule_signature: signature };
}

/** The body of the record that {@link signPolicy} signs. */
export function policyBody(value: object | undefined, notes: object = {}): JsonObject {
  return JSON.parse(JSON.stringify({ ...notes, ...(value === undefined ? { deleted: true } : { value }) }));
}

/** Like `foundCluster`, for a cluster whose services need an approval from the start, and whose gateways answer pings. */
export function foundClosedCluster(by: Decider, peer: PeerId): { clusterId: ClusterId; records: SignedRecord[] } {
  const { crypto, operator, customerId } = by;
  const { kind, id, version, body } = createClient(by, operator, ["admin"]) as LiveRecord;
  const head = { kind, id, version, customerId };
  const founding = issueRecord(crypto, operator, head, {
    body: { ...body, requires_approval: true, pings_gateways: true },
  });
  return { clusterId: `clu_${ulidOf(operator.clientId)}`, records: [founding, admitPeer(by, peer)] };
}
