import {
  admissionOf,
  CUSTOMER,
  clusterOf,
  crypto,
  foundingOf,
  identityOf,
  licenseOf,
  NOW,
  operatorOf,
  revocationOf,
} from "@arctic/testkit/core/fixtures.ts";
import { greetingOf, RawLink, signed } from "@arctic/testkit/core/raw-link.ts";
import type { TestPeer } from "@arctic/testkit/core/test-peer.ts";
import { DAY_MS } from "../../../../packages/core/src/base/time.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../../../../packages/core/src/encoding/base64url.ts";
import type { ClusterId, PeerId } from "../../../../packages/core/src/identity/id.ts";
import { type Identity, operatorKeyFrom } from "../../../../packages/core/src/identity/identity.ts";
import { kindTable } from "../../../../packages/core/src/kinds/kinds.ts";
import { checkAnswering } from "../../../../packages/core/src/node/membership/admission-policy.ts";
import { createClusterNode } from "../../../../packages/core/src/node/node.ts";
import type { Dial } from "../../../../packages/core/src/node/state/dial.ts";
import { NodeState } from "../../../../packages/core/src/node/state/state.ts";
import type { SignedRecord } from "../../../../packages/core/src/registry/record.ts";
import type { Greeting } from "../../../../packages/core/src/trust/handshake.ts";
import { FOUNDER, RECEIVER, receiverOptions } from "../receiver.ts";

const [alice, bob, evil] = ["alice", "bob", "evil"].map((name) => identityOf(name)) as [Identity, Identity, Identity];
const held = [...foundingOf(FOUNDER, RECEIVER.peerId, alice.peerId, evil.peerId), revocationOf(FOUNDER, evil.peerId)];
const [elder, younger] = [NOW - 9 * DAY_MS, NOW].map((now) =>
  operatorKeyFrom(crypto, "secret of another founder", { now }),
) as [ReturnType<typeof operatorKeyFrom>, ReturnType<typeof operatorKeyFrom>];

/** The reason for a dial: to reach a member, or to add a peer for an operator. Keys are base64url. */
interface Reason {
  readonly member?: PeerId;
  readonly expect_key?: string;
  readonly admission?: SignedRecord;
}
interface Invited {
  readonly open: { readonly until_ms: number; readonly accept_key?: string } | null;
  readonly cluster_id: ClusterId;
  readonly records: readonly unknown[];
}

/** How a dialling peer responds to the peer that it reached, and how a peer responds to a cluster's invitation. */
export function takeoverVectors() {
  return {
    description:
      "The peer `self` of the cluster `cluster`, which holds `held`, at `now_ms`. `answering`: it dialled for `reason`, and `theirs` answers. `invitations`: a peer with the key `inviter_key` dialled and invites it, while it belongs to a cluster of its own. `code` is null if the handshake continues.",
    self: RECEIVER.peerId,
    now_ms: NOW,
    customer_id: CUSTOMER,
    cluster: clusterOf(FOUNDER),
    held,
    answering: answering().map((one) => expected(one, answeringCode(one.reason, one.theirs))),
    invitations: invitations().map((one) => expected(one, invitationCode(one.invited, one.inviter))),
  };
}

export function answeringCode({ member, expect_key, admission }: Reason, theirs: Greeting): string | null {
  const address = "dialled.example:8080";
  const expectKey = bytesFromBase64url(expect_key ?? "");
  const cause: Dial["cause"] =
    member === undefined
      ? {
          type: "join",
          address,
          ...(expect_key === undefined || expectKey === undefined ? {} : { expectKey }),
          ...(admission === undefined ? {} : { admission }),
        }
      : { type: "member", peer: member };
  return (
    checkAnswering(new NodeState(receiverOptions(held), kindTable()), theirs, { id: "dial", address, cause })?.code ??
    null
  );
}

/** Invites the peer with a complete handshake. Returns the refusal code, or null if the peer moves. */
export function invitationCode({ open, cluster_id, records }: Invited, inviter: string): string | null {
  const acceptKey = bytesFromBase64url(open?.accept_key ?? "");
  const opened = open === null ? {} : { open: { until: open.until_ms, ...(acceptKey?.length ? { acceptKey } : {}) } };
  const node = createClusterNode({ ...receiverOptions(held.slice(0, 2)), ...opened });
  const link = new RawLink({
    handle: (input, now) => node.handle(input, { wall: Number(now), monotonic: Number(now) }),
  } as TestPeer);
  const identity = identityOf(inviter);
  const hello = greetingOf(identity);
  link.say({ type: "hello", ...hello });
  const welcome = link.last("welcome");
  if (welcome === undefined) throw new Error("the peer did not answer with a welcome");
  const signature = signed("initiator", identity, hello, welcome, link.binding);
  const invitation = { cluster_id, records: records as never };
  link.say({ type: "proof", signature, license: licenseOf() as never, invitation });
  if ((node.cluster.id === cluster_id) !== (link.closedWith === undefined))
    throw new Error("a peer must either move or refuse");
  return link.closedWith ?? null;
}

function answering() {
  const one = (code: string | null, name: string, reason: Reason, who = bob) => ({
    name,
    reason,
    theirs: greetingOf(who),
    code,
  });
  const admission = admissionOf(FOUNDER, bob.peerId);
  return [
    one(null, "the expected member", { member: alice.peerId }, alice),
    one("handshake_wrong_peer", "another peer than the expected member", { member: alice.peerId }),
    one(null, "an admitted peer", { admission }),
    one("admission_needed", "a peer that is not admitted", {}),
    one("handshake_wrong_peer", "another peer than the admitted one", { admission }, identityOf("carol")),
    one(null, "a member, without a new admission", {}, alice),
    one("admission_needed", "a revoked peer", {}, evil),
    one(null, "with the expected key", { admission, expect_key: keyOf(bob) }),
    one("handshake_key_unexpected", "with another key", { admission, expect_key: keyOf(alice) }),
    one("handshake_key_unexpected", "a member with another key", { expect_key: keyOf(bob) }, alice),
  ];
}

function invitations() {
  const open = { until_ms: NOW + 1 };
  const invited: Invited = {
    open,
    cluster_id: clusterOf(elder),
    records: foundingOf(elder, RECEIVER.peerId, bob.peerId),
  };
  const one = (code: string | null, name: string, changes: Partial<Invited> = {}) => ({
    name,
    invited: { ...invited, ...changes },
    inviter: "bob",
    inviter_key: keyOf(bob),
    code,
  });
  const youngers = { cluster_id: clusterOf(younger), records: foundingOf(younger, RECEIVER.peerId) };
  return [
    one(null, "open to all"),
    one("peer_not_accepted", "not open", { open: null }),
    one("peer_not_accepted", "no longer open", { open: { until_ms: NOW } }),
    one(null, "open to this key", { open: { ...open, accept_key: keyOf(bob) } }),
    one("peer_not_accepted", "open to another key", { open: { ...open, accept_key: keyOf(alice) } }),
    one(null, "into a younger cluster", youngers),
    one("peer_not_accepted", "the records admit another peer", { records: foundingOf(elder, bob.peerId) }),
    one("peer_not_accepted", "the records are another cluster's", {
      records: foundingOf(operatorOf("x"), RECEIVER.peerId),
    }),
    one("record_malformed", "one value is not a record", { records: [...invited.records, 5] }),
    one("record_signature_invalid", "one record is forged", {
      records: invited.records.map((record, index) =>
        index === 0 ? { ...(record as SignedRecord), signature: "A".repeat(86) } : record,
      ),
    }),
  ];
}

function expected<T extends { readonly name: string; readonly code: string | null }>(one: T, found: string | null): T {
  if (found !== one.code) throw new Error(`${one.name}: core says ${found}, the case says ${one.code}`);
  return one;
}

function keyOf({ publicKey }: Identity): string {
  return base64urlFromBytes(publicKey);
}
