/** Moves this peer into an older cluster, and admits the peers of a younger cluster. */
import type { MemberAddress, MergeFacts } from "@arctic/client/schema";
import { batchFrom } from "@arctic/controlplane";
import { issuedFileOf, parseHostPort, Refusal } from "@arctic/controlplane/agent";
import type { License } from "@arctic/core";
import { admitPeer, bytesFromBase64url, type SignedRecord, ulidOf } from "@arctic/core";
import { policySubjectOf } from "@arctic/core/access";
import { ENROLMENTS, isSignedWith, withKept } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { refusalFromRejection, throwIfRejected } from "../http/refusals.ts";
import { type Call, type Handlers, reply } from "../resources/context.ts";
import { licenseRootOf } from "../tickets/hosts.ts";

export const mergeHandlers: Pick<Handlers, "getMergeFacts" | "createAdmission" | "checkMove" | "move"> = {
  getMergeFacts: ({ peer }) => reply({ ...factsOf(peer()), license_root: licenseRootOf(peer()) }),
  createAdmission: (call) => {
    const { cluster, registry } = call.peer().node;
    const { peer_id } = call.body;
    const admission = call.decide({ kind: "admission", id: peer_id, sign: (by) => admitPeer(by, peer_id) });
    const checked = cluster.recordsFor(admission);
    if (!checked.ok) throw refusalFromRejection(checked.rejection);
    const records = checked.value as unknown as Record<string, unknown>[];
    return reply({ cluster_id: cluster.id, records, policy_records: registry.live("policy").length }, { peer_id });
  },
  checkMove: async (call) => reply({ reached: await firstReached(call) }),
  move: (call) => {
    const peer = call.peer();
    const { cluster_id: cluster, address, policy_records, followed_by } = call.body;
    const own = peer.node.cluster.id;
    if (ulidOf(cluster) >= ulidOf(own))
      throw new Refusal("CONFLICT", `${cluster} is not older than this peer's cluster ${own}: move its hosts instead`);
    const records = call.body.records as unknown as SignedRecord[];
    const transfer = transferOf(call);
    withdrawInterrupted(peer);
    // Store the root first: after a crash, the peer must be able to verify either license.
    if (transfer)
      peer.storeMetadata({ ...peer.metadata, license_root: licenseRootOf(peer), next_license_root: transfer.root });
    peer.moveHold.during(
      () => throwIfRejected(peer.feed({ type: "move", cluster, records, ...(transfer && { transfer }) })),
      () =>
        peer.node.registry.live("policy").length >= policy_records &&
        followed_by.every((id) => peer.bodyOf(id) !== undefined),
    );
    if (transfer) {
      const { root: license_root, license } = transfer;
      peer.storeMetadata({
        ...peer.metadata,
        customer_id: license.customer_id,
        license_root,
        next_license_root: undefined,
      });
    }
    // If this dial fails, the peer dials the addresses in the members' records.
    peer.join(address, undefined, undefined).catch(() => undefined);
    return reply(undefined, { cluster_id: cluster });
  },
};

/** Empties the records of people whose sign-in has ended. In another cluster, nothing would show that. Throws Refusal. */
function withdrawInterrupted(peer: LocalPeer): void {
  const own = peer.node.registry.live(ENROLMENTS).filter(({ owner }) => owner === peer.identity.peerId);
  for (const { id } of own.filter((record) => peer.policy.isInterrupted(record)))
    throwIfRejected(peer.write(ENROLMENTS, id, {}).rejection);
}

/** Throws Refusal unless the root of this peer's license has released this peer to that cluster. */
function transferOf({
  peer,
  context,
  body,
}: Call<"move">): { license: License; root: ReturnType<typeof licenseRootOf> } | undefined {
  const { transfer, cluster_id } = body;
  if (transfer === undefined) return undefined;
  const isForThisMove = transfer.peer_id === peer().identity.peerId && transfer.cluster_id === cluster_id;
  if (isForThisMove && isSignedWith(context.crypto, "license-transfer", licenseRootOf(peer()).public_key, transfer))
    return { license: transfer.license as License, root: transfer.root };
  throw new Refusal(
    "LICENSE_MISMATCH",
    "body.transfer: the key of this peer's license has not signed it for this move",
  );
}

const DIAL_LIMIT_MS = 8_000;

/** Dials all addresses at once. Without an admission, a dial ends as soon as the other peer has proven its key. */
function firstReached({ peer, context, body }: Call<"checkMove">): Promise<MemberAddress | undefined> {
  const dial = async (member: MemberAddress): Promise<MemberAddress> => {
    await context.resolve(parseHostPort(member.address)?.host ?? "");
    const outcome = await peer().join(member.address, bytesFromBase64url(member.public_key), undefined);
    if ((outcome.type === "joined" ? outcome.peer : outcome.found?.peer) === member.peer_id) return member;
    throw new Error(`${member.peer_id} does not answer at ${member.address}`);
  };
  return new Promise((resolve) => {
    const cancel = context.clock.after(DIAL_LIMIT_MS, () => resolve(undefined));
    Promise.any(body.members.map(dial))
      .then(resolve, () => resolve(undefined))
      .finally(cancel);
  });
}

function factsOf({ policy, node }: LocalPeer): Omit<MergeFacts, "license_root"> {
  const subjects = new Set(node.registry.live("policy").map(({ id }) => policySubjectOf(id)));
  const items = [...subjects].filter((subject) => /^(network|device|failover|rule|server|domain):[^:]+$/.test(subject));
  const isDeleted = (subject: string) => policy.recordOf(subject)?.body.deleted === true;
  const isOfMerge = (subject: string) =>
    batchFrom((policy.recordOf(subject) as { readonly batch?: unknown } | undefined)?.batch)?.command ===
    "cluster merge";
  const files = policy.devices.map((device) => [device.name, issuedFileOf(policy, device)]);
  const { operator, former_operators = [] } = withKept(node.cluster.license, node.cluster.keptLicenses);
  const licensed = new Set<string | undefined>([operator, ...former_operators].map((one) => one?.client_id));
  return {
    issued_files: Object.fromEntries(files.filter(([, file]) => file !== undefined)),
    deleted: items.filter(isDeleted),
    carried: items.filter((subject) => !isDeleted(subject) && isOfMerge(subject)),
    has_license_decisions: [...node.registry.all()].some(({ owner }) => licensed.has(owner)),
  };
}
