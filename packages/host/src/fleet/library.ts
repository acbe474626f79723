/** Turns the options for fleets into the way in which a device opens. */
import { createFleetNode } from "@arctic/core/internal/fleet";
import { clock, POLL_MS, sleep } from "../base/clock.ts";
import { HostError, type JoinFailure } from "../base/host-error.ts";
import { FLEET_FEATURE } from "../compat/fleets.ts";
import { awaitAdmission } from "../device/admission.ts";
import type { HostOptions } from "../device/contract.ts";
import type { Device } from "../device/device.ts";
import { isGreeted } from "../device/engine.ts";
import type { Joining, Library } from "../device/open-device.ts";
import type { Platform } from "../device/platform.ts";
import type { FleetOptions } from "./contract.ts";
import { checkSecret, inviteOfSecret } from "./secret.ts";
import { dialSeeds, seedsFrom } from "./seeds.ts";
import { sharedInviteFrom, sharedProfile } from "./shared-invites.ts";

type Options = FleetOptions & Pick<HostOptions, "invite" | "store" | "connection">;

const FORGOTTEN_AFTER_MS = { least: 1_000, usual: 60_000, most: 30 * 86_400_000 } as const;
/** How long a node with a secret waits for a first answer, before it starts alone. */
const FIRST_ANSWER_MS = 1_500;

/** Throws HostError if an option is wrong. */
export function fleetLibrary<Listen>(platform: Platform<Listen>, { terms, rules }: Library, options: Options): Library {
  const seeds = seedsFrom(options.seeds);
  return {
    terms,
    rules: { ...rules, createNode: createFleetNode, features: [FLEET_FEATURE], areAdminsEqual: true },
    joining: joiningFrom(platform, options, seeds.length > 0 || options.connection !== undefined),
    onStart: (device) => dialSeeds(device, seeds, platform.lookUp),
  };
}

function joiningFrom(
  { crypto }: Pick<Platform, "crypto">,
  options: Options,
  mayFindOthers: boolean,
): Joining | undefined {
  const { secret, ephemeral } = options;
  const mayBeFirst = secret !== undefined;
  if (mayBeFirst) checkSecret(secret);
  if (mayBeFirst && options.invite !== undefined)
    throw new HostError("option_invalid", "secret and invite: pass only one of them");
  const invite = mayBeFirst ? inviteOfSecret(crypto, secret) : sharedInviteFrom(options.invite ?? "");
  if (invite === undefined && ephemeral)
    throw new HostError("option_invalid", "ephemeral: the node needs a secret, or an invite with uses");
  const afterMs = forgottenAfterMs(ephemeral ?? options.store === undefined);
  return (
    invite && {
      invite,
      mayBeFirst,
      newProfile: (crypto, now) => sharedProfile(crypto, now, invite, afterMs),
      awaitAdmission: async (device, crypto) => {
        if (!mayBeFirst) return awaitAdmission(device, crypto);
        return mayFindOthers ? awaitOthers(device, crypto) : undefined;
      },
    }
  );
}

function forgottenAfterMs(option: NonNullable<FleetOptions["ephemeral"]>): number | undefined {
  const { least, usual, most } = FORGOTTEN_AFTER_MS;
  if (typeof option === "boolean") return option ? usual : undefined;
  if (typeof option.afterMs === "number" && option.afterMs >= least && option.afterMs <= most) return option.afterMs;
  throw new HostError("option_invalid", "ephemeral: pass true, false, or { afterMs } with one second to 30 days");
}

/** Waits for the members that answer at once. Resolves to a failure only if one of them gives a reason. */
async function awaitOthers(device: Device, crypto: Platform["crypto"]): Promise<JoinFailure | undefined> {
  const until = clock.elapsedMs() + FIRST_ANSWER_MS;
  while (device.firstLinkedAt === undefined && clock.elapsedMs() < until) await sleep(POLL_MS);
  if (device.firstLinkedAt === undefined || isGreeted(device)) return undefined;
  const failure = await awaitAdmission(device, crypto);
  return failure === "unreachable" || failure === "refused" ? undefined : failure;
}
