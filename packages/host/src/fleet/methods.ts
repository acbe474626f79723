import { founderOf } from "@arctic/core";
import { isShared } from "../collections/item-record.ts";
import { joinError } from "../device/admission.ts";
import type { HostMethods } from "../device/contract.ts";
import type { Device } from "../device/device.ts";
import { isGreeted } from "../device/engine.ts";
import { SYNCED_WITHIN_MS } from "../device/synced.ts";
import { endKey, invitationBy } from "../membership/decisions.ts";
import { textOfInvite } from "../membership/invite.ts";
import { deciderOf, isValid, sharedKeysOf } from "../membership/keys.ts";
import type { FleetMethods, SharedInviteOptions } from "./contract.ts";
import type { FleetLibrary } from "./library.ts";
import { remove } from "./removal.ts";
import { termsFrom, textOfSharedInvite } from "./shared-invites.ts";

/** An environment variable has at most 32,767 characters on Windows, and 131,071 on Linux. */
const LONG_INVITE = 24_000;

/** Returns the methods that a fleet adds to a device's methods, or replaces. */
export function fleetMethods(
  device: Device,
  { search, catchUp }: Pick<FleetLibrary, "search" | "catchUp">,
): FleetMethods & Pick<HostMethods, "remove" | "synced" | "close"> {
  let leaving: Promise<boolean> | undefined;
  device.deliver = async () => {
    // The result of `leave` says whether the writes were delivered.
    if (leaving !== undefined) return device.engine.handOver().then(() => true);
    if (!device.hasStore) catchUp.noteLeaving();
    await device.engine.confirm();
    const isDelivered = !device.engine.hasUnconfirmedWrites || !(search.hasSeeds || device.hasOtherMembers);
    if (!isDelivered && device.hasStore)
      device.warnings.warn(
        "not_delivered",
        "this node has closed, but no other member has confirmed its last writes. They stay in its store until it runs again",
      );
    return isDelivered;
  };
  return {
    invite: (options = {}) => invite(device, options),
    remove: (id, reason = "") => remove(device, id, reason),
    async synced(withinMs = SYNCED_WITHIN_MS) {
      const isSynced = await device.methods.synced(withinMs);
      const [silent] = isSynced ? [] : search.silent;
      if (silent !== undefined && !catchUp.hasSource)
        device.warnings.warn(
          "seed_silent",
          `the seed ${silent} neither answers nor refuses, so a member with newer data may run there: start that host, or remove it from seeds`,
        );
      return isSynced;
    },
    leave: () => {
      catchUp.noteLeaving();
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

function invite(device: Device, options: SharedInviteOptions): string {
  const signer = device.signer();
  const terms = termsFrom(options, signer.now);
  const content = device.issue(invitationBy(signer, options.as ?? "member", terms));
  const text = terms === undefined ? textOfInvite(content) : textOfSharedInvite(content);
  if (text.length > LONG_INVITE)
    device.warnings.warn(
      "invite_too_long",
      `this invite has ${text.length} characters, and each admin that invites its successor makes it longer. It will soon not fit into an environment variable: use the option secret instead`,
    );
  return text;
}

async function leave(device: Device): Promise<boolean> {
  const { engine } = device;
  try {
    await engine.spreadOwnRecords();
    const holders = await engine.confirm();
    if (device.node.cluster.standing !== "member") return !engine.hasUnconfirmedWrites;
    const hasHeir = holders.some(({ is_leaving }) => !is_leaving);
    // The store of a former member is never read again.
    if (!hasHeir && device.hasStore && [...device.node.registry.all()].some(isShared)) return false;
    endOwnKeys(device);
    engine.feed({ type: "leave" });
    await engine.saved();
    await device.delivered();
    return hasHeir;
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
