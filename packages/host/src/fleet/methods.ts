import { founderOf } from "@arctic/core";
import { clock, POLL_MS, sleep } from "../base/clock.ts";
import { HostError } from "../base/host-error.ts";
import { FLEET_FEATURE, membersWithout } from "../compat/fleets.ts";
import { joinError } from "../device/admission.ts";
import type { HostMethods } from "../device/contract.ts";
import type { Device } from "../device/device.ts";
import { isGreeted } from "../device/engine.ts";
import { SYNCED_WITHIN_MS } from "../device/synced.ts";
import { endKey, invitationBy } from "../membership/decisions.ts";
import { textOfInvite } from "../membership/invite.ts";
import { deciderOf, isValid, sharedKeysOf } from "../membership/keys.ts";
import type { FleetMethods, SharedInviteOptions } from "./contract.ts";
import { remove } from "./removal.ts";
import { holdsSecret } from "./secret.ts";
import type { SeedSearch } from "./seeds.ts";
import { termsFrom, textOfSharedInvite } from "./shared-invites.ts";

/** An environment variable has at most 32,767 characters on Windows, and 131,071 on Linux. */
const LONG_INVITE = 24_000;

/** Returns the methods that a fleet adds to a device's methods, or replaces. */
export function fleetMethods(
  device: Device,
  search: SeedSearch,
): FleetMethods & Pick<HostMethods, "remove" | "synced" | "close"> {
  let leaving: Promise<boolean> | undefined;
  return {
    invite: (options = {}) => invite(device, options),
    remove: (id, reason = "") => remove(device, id, reason),
    synced: (withinMs = SYNCED_WITHIN_MS) => syncedOrAlone(device, search, withinMs),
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

/** A holder of the secret is complete by itself, if it knows no other member and no seed can still answer. */
async function syncedOrAlone(device: Device, search: SeedSearch, withinMs: number): Promise<boolean> {
  const until = clock.elapsedMs() + withinMs;
  while (holdsSecret(device.profile) && !hasOtherMembers(device)) {
    device.engine.checkRunning();
    if (search.isOver && device.linked().length === 0) return true;
    if (clock.elapsedMs() >= until) return false;
    await sleep(POLL_MS);
  }
  return device.methods.synced(until - clock.elapsedMs());
}

function invite(device: Device, options: SharedInviteOptions): string {
  const signer = device.signer();
  const terms = termsFrom(options, signer.now);
  const [old] = terms === undefined ? [] : membersWithout(FLEET_FEATURE, device.node, false);
  if (old !== undefined)
    throw new HostError(
      "option_invalid",
      `the node ${old} cannot enforce uses and expiresInMs: upgrade @arctic/host there, or remove that node`,
    );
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
