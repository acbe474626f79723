/** The decisions by which a device invites and removes others. */
import {
  type ClientId,
  type ClientKey,
  createClient,
  type Decider,
  founderOf,
  type InviteTerms,
  isId,
  operatorKeyFrom,
  type PeerId,
  revoke,
  rotateKey,
  type SignedRecord,
} from "@arctic/core";
import { withExpiry } from "@arctic/core/internal/fleet";
import { HostError, type Terms } from "../base/host-error.ts";
import { endOfInvite, INVITE_LIFETIME_MS, type Invite, inviteFrom } from "./invite.ts";
import {
  actsAsFounder,
  deciderOf,
  holdsFoundersKey,
  isAdmin,
  isValid,
  keysOfDevices,
  otherDevicesOf,
  type Signer,
  withUnusedKeys,
} from "./keys.ts";
import { secretFrom } from "./profile.ts";

/** A new invite's secret and member, with the decisions that register the key derived from the secret. */
export interface Invitation {
  readonly client: ClientId;
  readonly secret: string;
  readonly records: readonly SignedRecord[];
}

/**
 * Creates an invitation. Admins whom the founder invites are deputies, and so are their additional devices (see
 * keys.ts). Throws HostError if this member may not invite.
 * @param terms present for an invite that admits many nodes
 */
export function invitationBy(signer: Signer, as: "member" | "admin" | "device", terms?: InviteTerms): Invitation {
  const { crypto, node, profile } = signer;
  const me = profile.member.clientId;
  const founder = founderOf(profile.cluster);
  if (!["member", "admin", "device"].includes(as))
    throw new HostError("option_invalid", 'as: pass "member", "admin" or "device"');
  if (as !== "device" && !isAdmin(node, me))
    throw new HostError(
      "decision_without_right",
      'only admins invite others: ask one, or use invite({ as: "device" }) for yourself',
    );
  const secret = secretFrom(crypto);
  const expiring = (by: Decider, record: SignedRecord) =>
    terms === undefined ? withExpiry(by, record, signer.now + INVITE_LIFETIME_MS) : record;
  const keyOf = (clientId: ClientId) => {
    const by = deciderOf(signer, clientId);
    return expiring(by, rotateKey(by, operatorKeyFrom(crypto, secret, { clientId }), []));
  };
  if (as === "device") {
    const clients = me !== founder && holdsFoundersKey(signer) ? [me, founder] : [me];
    return { client: me, secret, records: clients.map(keyOf) };
  }
  // An invite for many nodes ends with the member that created it. That member may be the invite that it replaces.
  const by = deciderOf(signer, terms !== undefined && actsAsFounder(signer) ? founder : me);
  const key = operatorKeyFrom(crypto, secret, { now: by.now });
  const credential = createClient(by, key, as === "admin" ? ["admin"] : ["peers.own"], terms);
  const twins = as === "admin" && actsAsFounder(signer) ? [keyOf(founder)] : [];
  return { client: key.clientId, secret, records: [expiring(by, credential), ...twins] };
}

/** The members, devices and keys that a removal revokes. */
interface Target {
  readonly member: ClientId | undefined;
  /** The member and the devices to revoke. */
  readonly ids: readonly (ClientId | PeerId)[];
  readonly keys: readonly ClientKey[];
}

/**
 * Returns the decisions that remove a member with all its devices, a single device, or an unused invite. The decisions
 * also revoke the target's keys and the unused invites that it created, so that those cannot admit another device.
 * Returns no decisions if the target was already removed. Throws HostError if the target is unknown.
 */
export function removalBy(signer: Signer, id: string, reason: string): readonly SignedRecord[] {
  const { profile } = signer;
  const { member, ids, keys } = /^(cli|peer)_/.test(id) ? memberOrDevice(signer, id) : unusedInvite(signer, id);
  const founder = founderOf(profile.cluster);
  const subjects = [...new Set([member ?? [], keys.map(({ clientId }) => clientId)].flat())];
  const own = deciderOf(signer, profile.member.clientId, subjects);
  const founders = holdsFoundersKey(signer) ? deciderOf(signer, founder, subjects) : own;
  const by = member === founder || actsAsFounder(signer) ? founders : own;
  const endings = keys.map((key) => endKey(key.clientId === founder ? founders : by, key));
  return [...ids.map((one) => revoke(by, one, reason)), ...endings];
}

/** Revokes a key by rotating it to a key whose secret is discarded. */
export function endKey(by: Decider, { keyId, clientId }: Pick<ClientKey, "keyId" | "clientId">): SignedRecord {
  return rotateKey(by, operatorKeyFrom(by.crypto, secretFrom(by.crypto), { clientId }), [keyId], 0);
}

function memberOrDevice({ node, profile, terms }: Signer, id: string): Target {
  if (isId("peer", id)) {
    const standing = node.peers.get(id)?.standing ?? "unknown";
    if (standing === "unknown") throw unknown(terms, id);
    const ids = standing === "member" ? [id] : [];
    return { member: node.cluster.ownerOf(id), ids, keys: withUnusedKeys(node, keysOfDevices(node, ids)) };
  }
  const client = isId("cli", id) ? node.cluster.clients.get(id) : undefined;
  if (client === undefined) throw unknown(terms, id);
  const member = client.clientId;
  if (client.ended !== undefined) return { member, ids: [], keys: [] };
  const devices = otherDevicesOf(node, member);
  // Do not revoke the founder's credential, because the deputies' twin keys belong to it.
  if (member === founderOf(profile.cluster) && member !== profile.member.clientId)
    return { member, ids: devices, keys: withUnusedKeys(node, keysOfDevices(node, devices)) };
  const keys = withUnusedKeys(node, client.keys).filter(({ clientId }) => clientId !== member);
  return { member, ids: [member, ...devices], keys };
}

/** @param text the invite, or the id of its key */
function unusedInvite({ crypto, node, terms }: Signer, text: string): Target {
  const keyIdIn = ({ secret, client }: Invite) => operatorKeyFrom(crypto, secret, { clientId: client }).keyId;
  const key = node.cluster.clients.key(isId("rot", text) ? text : keyIdIn(inviteFrom(text)));
  if (key !== undefined && endOfInvite(node, key) === "withdrawn") return { member: key.clientId, ids: [], keys: [] };
  if (key === undefined || !isValid(key))
    throw new HostError(
      "option_invalid",
      `this ${terms.device} knows no such unused invite. If someone has joined with it, remove the newcomer by its id`,
    );
  return { member: key.clientId, ids: [], keys: withUnusedKeys(node, [key]) };
}

function unknown({ team }: Terms, id: string): HostError {
  return new HostError("option_invalid", `${id} is not a member or a device of this ${team}`);
}
