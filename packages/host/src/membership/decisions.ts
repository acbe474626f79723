/** The decisions by which a device invites and removes others. */
import {
  type ClientId,
  type ClientKey,
  createClient,
  founderOf,
  isId,
  operatorKeyFrom,
  type PeerId,
  revoke,
  rotateKey,
  type SignedRecord,
} from "@arctic/core";
import { HostError, type Terms } from "../base/host-error.ts";
import { endOfInvite, inviteFrom } from "./invite.ts";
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

/** A new invite's secret and member, with the decisions that make the secret a key. */
export interface Invitation {
  readonly client: ClientId;
  readonly secret: string;
  readonly records: readonly SignedRecord[];
}

/** The founder's admins are deputies, and so are their further devices. Throws HostError if this member may not invite. */
export function invitationBy(signer: Signer, as: "member" | "admin" | "device"): Invitation {
  const { crypto, node, profile } = signer;
  const me = profile.member.clientId;
  const founder = founderOf(profile.cluster);
  if (as !== "device" && !isAdmin(node, me))
    throw new HostError(
      "decision_without_right",
      'only admins invite others: ask one, or use invite({ as: "device" }) for yourself',
    );
  const secret = secretFrom(crypto);
  const keyOf = (clientId: ClientId) =>
    rotateKey(deciderOf(signer, clientId), operatorKeyFrom(crypto, secret, { clientId }), []);
  if (as === "device") {
    const clients = me !== founder && holdsFoundersKey(signer) ? [me, founder] : [me];
    return { client: me, secret, records: clients.map(keyOf) };
  }
  const by = deciderOf(signer, me);
  const key = operatorKeyFrom(crypto, secret, { now: by.now });
  const credential = createClient(by, key, as === "admin" ? ["admin"] : ["peers.own"]);
  const twins = as === "admin" && actsAsFounder(signer) ? [keyOf(founder)] : [];
  return { client: key.clientId, secret, records: [credential, ...twins] };
}

/** What a removal ends. */
interface Target {
  readonly member: ClientId | undefined;
  /** The member and the devices to revoke. */
  readonly ids: readonly (ClientId | PeerId)[];
  readonly keys: readonly ClientKey[];
}

/**
 * The decisions that remove a member with all its devices, one device, or an unused invite. Their keys end, too, and so do the invites
 * that were made there and are unused. So nobody can admit another device with them. None if it was removed before. Throws HostError if
 * there never was such a member.
 */
export function removalBy(signer: Signer, id: string, reason: string): readonly SignedRecord[] {
  const { crypto, profile } = signer;
  const { member, ids, keys } = /^(cli|peer)_/.test(id) ? memberOrDevice(signer, id) : unusedInvite(signer, id);
  const founder = founderOf(profile.cluster);
  const subjects = [...new Set([member ?? [], keys.map(({ clientId }) => clientId)].flat())];
  const own = deciderOf(signer, profile.member.clientId, subjects);
  const founders = holdsFoundersKey(signer) ? deciderOf(signer, founder, subjects) : own;
  const by = member === founder || actsAsFounder(signer) ? founders : own;
  const endKey = ({ keyId, clientId }: ClientKey) => {
    // Nobody keeps the secret of the key that takes its place.
    const throwaway = operatorKeyFrom(crypto, secretFrom(crypto), { clientId });
    return rotateKey(clientId === founder ? founders : by, throwaway, [keyId], 0);
  };
  return [...ids.map((one) => revoke(by, one, reason)), ...keys.map(endKey)];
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
  // The founder's client has to stay, because the deputies' twin keys belong to it.
  if (member === founderOf(profile.cluster) && member !== profile.member.clientId)
    return { member, ids: devices, keys: withUnusedKeys(node, keysOfDevices(node, devices)) };
  const keys = withUnusedKeys(node, client.keys).filter(({ clientId }) => clientId !== member);
  return { member, ids: [member, ...devices], keys };
}

function unusedInvite({ crypto, node, terms }: Signer, text: string): Target {
  const { secret, client } = inviteFrom(text);
  const key = node.cluster.clients.key(operatorKeyFrom(crypto, secret, { clientId: client }).keyId);
  if (key !== undefined && endOfInvite(node, key) === "withdrawn") return { member: client, ids: [], keys: [] };
  if (key === undefined || !isValid(key))
    throw new HostError(
      "option_invalid",
      `this ${terms.device} knows no such unused invite. If somebody has joined by it, remove the newcomer by its id`,
    );
  return { member: client, ids: [], keys: withUnusedKeys(node, [key]) };
}

function unknown({ team }: Terms, id: string): HostError {
  return new HostError("option_invalid", `${id} is not a member or a device of this ${team}`);
}
