import { founderOf, isId } from "@arctic/core";
import { HostError } from "../base/host-error.ts";
import { membersWithoutFleets } from "../compat/fleets.ts";
import { joinError } from "../device/admission.ts";
import type { HostMethods } from "../device/contract.ts";
import type { Device } from "../device/device.ts";
import { isGreeted } from "../device/engine.ts";
import { endKey, invitationBy } from "../membership/decisions.ts";
import { type Invite, textOfInvite } from "../membership/invite.ts";
import { deciderOf, isValid, sharedKeysOf } from "../membership/keys.ts";
import type { FleetMethods, SharedInviteOptions } from "./contract.ts";
import { inviteOfSecret } from "./secret.ts";
import { sharedInviteFrom, termsFrom, textOfSharedInvite, withdrawalBy } from "./shared-invites.ts";

/** Returns the methods that a fleet adds to a device's methods, or replaces. */
export function fleetMethods(device: Device): FleetMethods & Pick<HostMethods, "remove" | "synced" | "close"> {
  const { member, invite: usedSecret, cluster } = device.profile;
  const sharesInvite = member.secret === usedSecret;
  let leaving: Promise<boolean> | undefined;
  return {
    invite: (options = {}) => invite(device, options),
    remove: async (id, reason = "") => {
      // The cluster may have forgotten an ephemeral node since the application listed it.
      if (sharesInvite && isId("peer", id) && id !== device.id && device.node.peers.get(id) === undefined) return;
      const shared = /^(cli|peer)_/.test(id) ? undefined : sharedInviteIn(device, id);
      if (shared === undefined) return device.methods.remove(id, reason);
      return device.decideRemoval(withdrawalBy(device.signer(), shared, reason));
    },
    synced: async (withinMs) => {
      const isFirst = sharesInvite && member.clientId === founderOf(cluster) && !hasOtherMembers(device);
      if (!isFirst) return device.methods.synced(withinMs);
      device.engine.checkRunning();
      return true;
    },
    leave: () => {
      leaving ??= leave(device);
      return leaving;
    },
    // Leaving ends with closing. Only its own caller needs to know if it has failed.
    close: () => leaving?.then(device.methods.close, device.methods.close) ?? device.methods.close(),
  };
}

/** Tells the application if a running node cannot join its cluster again. */
export function warnOfRefusals(device: Device): void {
  device.onRefusal = (refusal) => {
    const { message } = joinError(device.signer().terms, refusal);
    if (refusal === "clock") device.warnings.warn("clock_differs", message);
    else if (!isGreeted(device)) device.warnings.warn("not_admitted", message);
  };
}

function isLinkedToMember(device: Device): boolean {
  return device.linked().some((peer) => device.node.peers.isMember(peer as Device["id"]));
}

function hasOtherMembers({ node }: Device): boolean {
  return node.peers.list().some(({ standing }) => standing === "member");
}

/** Returns the invite for many nodes that a text is, or that a fleet's secret stands for. */
function sharedInviteIn(device: Device, text: string): Invite | undefined {
  const ofSecret = inviteOfSecret(device.signer().crypto, text);
  return ofSecret.cluster === device.profile.cluster ? ofSecret : sharedInviteFrom(text);
}

function invite(device: Device, options: SharedInviteOptions): string {
  const signer = device.signer();
  const terms = termsFrom(options, signer.now);
  const [old] = terms === undefined ? [] : membersWithoutFleets(device.node, false);
  if (old !== undefined)
    throw new HostError(
      "option_invalid",
      `the node ${old} cannot enforce uses and expiresInMs: upgrade @arctic/host there, or remove that node`,
    );
  const content = device.issue(invitationBy(signer, options.as ?? "member", terms));
  return terms === undefined ? textOfInvite(content) : textOfSharedInvite(content);
}

async function leave(device: Device): Promise<boolean> {
  const { engine } = device;
  try {
    await engine.handOver();
    if (device.node.cluster.standing !== "member") return true;
    const isHeard = isLinkedToMember(device);
    endOwnKeys(device);
    engine.feed({ type: "leave" });
    await engine.saved();
    await device.delivered();
    return isHeard;
  } finally {
    await device.methods.close();
  }
}

/** Ends the keys that only this device has, so that a copy of its store decides nothing. Its invites stay valid. */
function endOwnKeys(device: Device): void {
  const signer = device.signer();
  const { node, profile } = signer;
  const shared = sharedKeysOf(node);
  const records = [...new Set([profile.member.clientId, founderOf(profile.cluster)])].flatMap((client) => {
    const by = deciderOf(signer, client);
    const key = node.cluster.clients.key(by.operator.keyId);
    return key !== undefined && isValid(key) && !shared.has(key.publicKey) ? [endKey(by, key)] : [];
  });
  if (records.length > 0) device.engine.feed({ type: "decide", records });
}
