/**
 * What a gateway's sign-in page and its server exchange. This is not part of the HTTP API: the gateway serves the page that matches its own
 * release. All paths are relative to the page, whose address is the gateway's `url` in the delegation, followed by a slash.
 *
 * | request                       | body                  | reply                                              |
 * | ----------------------------- | --------------------- | -------------------------------------------------- |
 * | `GET login`                   |                       | redirects to the provider, or to `./?refusal=CODE` |
 * | `GET callback`                |                       | redirects to `./`, or to `./?refusal=CODE`         |
 * | `GET api/me`                  |                       | `PageSession`, or 401 with the code `signed_out`   |
 * | `POST api/logout`             |                       | 204. The lease continues                           |
 * | `POST api/devices`            | `{label, public_key}` | 201 and `PageFile`                                 |
 * | `POST api/devices/LABEL/file` | `{public_key?}`       | `PageFile`. Without a key, the device keeps its key |
 * | `DELETE api/devices/LABEL`    |                       | 204                                                |
 *
 * `login?switch` lets the person choose another account, and `login?test=ID` begins an operator's trial.
 * `POST` and `DELETE` need the session's `csrf_token` in the header `x-csrf-token`. A refused request gets a `PageRefusal`.
 */
import type { DeviceTunnel } from "../schema/device.ts";

/** One of a person's devices at this gateway. */
export interface PageDevice {
  /** The name that the person chose. */
  readonly label: string;
  /** The name in the cluster. */
  readonly name: string;
  /** base64url. */
  readonly public_key: string;
  readonly address: string;
  readonly enrolled_at: string;
  /** `unrecorded`: the file was too large to record. `unusable`: the device has no effect, whatever its file says. */
  readonly file_state: "current" | "outdated" | "unrecorded" | "unusable";
  /** Present if an administrator has suspended the device. It is then `unusable`. */
  readonly is_suspended?: true;
  /** Absent if the gateway cannot tell. `handshake_at` is absent if no handshake is known. */
  readonly connection?: { readonly is_connected: boolean; readonly handshake_at: string | undefined } | undefined;
  /** Why the file is outdated or the device is unusable, each as a clause in lower case. */
  readonly reasons: readonly string[];
}

/** A device with the rest of its WireGuard file. The gateway has recorded this file as handed over. */
export interface PageFile extends PageDevice {
  readonly tunnel: DeviceTunnel;
}

/** The person who is signed in. */
export interface PageSession {
  readonly person: { readonly id: string; readonly name: string };
  readonly groups: readonly string[];
  /** `is_renewed` is false if the person must sign in again at `ends_at`, which may lie in the past. */
  readonly lease: { readonly ends_at: string; readonly is_active: boolean; readonly is_renewed: boolean };
  /** When the sign-in reaches its maximum age, if it has one. */
  readonly sign_in_ends_at?: string | undefined;
  /** The name of this gateway. */
  readonly gateway: string;
  /** The limit for `devices` and `devices_elsewhere` together. */
  readonly devices_per_person: number;
  readonly devices: readonly PageDevice[];
  /** The person's devices at other gateways, with the address of each gateway's page. */
  readonly devices_elsewhere: readonly { readonly label: string; readonly url: string }[];
  readonly csrf_token: string;
}

/** What each refusal tells the person. The gateway's log has the same code, and the reason. */
export const PAGE_REFUSALS = {
  signed_out: "You are not signed in. Sign in to continue.",
  sign_in_expired: "This sign-in has expired, was already used, or began in another browser. Sign in again.",
  sign_in_denied:
    "Your company's sign-in service did not sign you in. Try again, or ask your administrator for access.",
  provider_unreachable:
    "The gateway cannot reach your company's sign-in service. Try again in a few minutes. If it still fails, tell your administrator.",
  provider_misconfigured: "The gateway is not set up correctly for your company's sign-in. Tell your administrator.",
  token_invalid:
    "The gateway could not verify your sign-in. Sign in again. If it still fails, tell your administrator.",
  clock_skew: "The gateway's clock is out of sync with your company's sign-in service. Tell your administrator.",
  no_group:
    "Your account is not in a group that is allowed to connect. Ask your administrator to add you, then sign in again.",
  too_many_groups:
    "Your account is in so many groups that the sign-in service does not list them. Ask your administrator to send only the groups that are assigned to this application.",
  blocked: "An administrator has blocked your access. Ask your administrator.",
  lease_ended: "Your access has ended. Sign in again.",
  label_invalid: "Name the device with up to 40 lower-case letters, digits and hyphens, such as work-laptop.",
  label_taken: "You already have a device with this name. Choose another name, or delete that device.",
  key_invalid: "This is not a WireGuard public key. Reload the page, and try again.",
  key_taken: "This key is in use or was revoked. Create a file with a new key.",
  device_limit: "You have reached your device limit. Delete a device before you add another.",
  device_unknown: "You do not have a device with this name. Reload the page.",
  device_suspended: "An administrator has suspended this device. Ask your administrator to resume it.",
  device_unusable: "The gateway cannot connect this device. Delete a device, or tell your administrator.",
  gateway_full: "The gateway has reached its limit of users or devices. Tell your administrator.",
  gateway_unavailable:
    "The gateway is temporarily unavailable. Try again in a minute. If it still fails, tell your administrator.",
  request_forged: "This request did not come from the current page. Reload the page, and try again.",
  request_invalid: "The gateway did not understand this request. Reload the page, and try again.",
  request_too_large: "This request is too large. Clear this site's cookies, reload the page, and try again.",
  too_many_requests: "Too many requests have come from you or your network. Wait a minute, and try again.",
  too_many_sign_ins: "Too many sign-ins are in progress. Wait ten minutes, and try again.",
  not_found: "This page does not exist. Check the address that your administrator gave you.",
} as const;

/** The code of a refusal. */
export type PageRefusalCode = keyof typeof PAGE_REFUSALS;

/** The body of a reply with a status of 400 or more. */
export interface PageRefusal {
  readonly code: PageRefusalCode;
  readonly message: string;
}
