/** The page's requests to its gateway. `client/portable/sign-in-page.ts` describes them. */

import {
  createDeviceKeys,
  PAGE_REFUSALS,
  type PageFile,
  type PageRefusal,
  type PageRefusalCode,
  type PageSession,
} from "@arctic/client/internal";
import { deviceFile } from "@arctic/controlplane";

const REQUEST_LIMIT_MS = 20_000;

/** A failed request. The message tells the person what to do. */
export class SignInRefusal extends Error {
  /** Undefined if the gateway did not answer. */
  readonly code: PageRefusalCode | undefined;

  constructor(code: PageRefusalCode | undefined, message: string) {
    super(message);
    this.code = code;
  }
}

/** A device's complete file. It contains the private key, and exists only in this page's memory. */
export interface NewFile {
  readonly label: string;
  readonly text: string;
  /** True if the device had a file before. */
  readonly isReplacement: boolean;
}

/** Returns the refusal that ended a sign-in, and removes it from the address. Anybody can write a link, so only known codes count. */
export function takeRedirectRefusal(): SignInRefusal | undefined {
  const code = new URLSearchParams(location.search).get("refusal");
  if (code === null) return undefined;
  history.replaceState(null, "", location.pathname);
  return isRefusalCode(code) ? new SignInRefusal(code, PAGE_REFUSALS[code]) : undefined;
}

function isRefusalCode(code: string): code is PageRefusalCode {
  return Object.hasOwn(PAGE_REFUSALS, code);
}

export const readSession = (): Promise<PageSession> => request("GET", "api/me");

export const signOut = (session: PageSession): Promise<void> => request("POST", "api/logout", session);

export const deleteDevice = (session: PageSession, label: string): Promise<void> =>
  request("DELETE", `api/devices/${label}`, session);

/** Enrols a device. The gateway receives only the public key. */
export async function enrol(session: PageSession, label: string): Promise<NewFile> {
  const { privateKey, public_key } = createDeviceKeys();
  const device = await request<PageFile>("POST", "api/devices", session, { label, public_key });
  return { label, text: fileText(device, privateKey), isReplacement: false };
}

/** Gives a device a new key, which ends its old file. A file for the old key would need editing by hand. */
export async function replaceFile(session: PageSession, label: string): Promise<NewFile> {
  const { privateKey, public_key } = createDeviceKeys();
  const device = await request<PageFile>("POST", `api/devices/${label}/file`, session, { public_key });
  return { label, text: fileText(device, privateKey), isReplacement: true };
}

function fileText(device: PageFile, privateKey: string): string {
  const text = deviceFile(device, privateKey);
  if (text === undefined) throw new SignInRefusal("device_unusable", PAGE_REFUSALS.device_unusable);
  return text;
}

/** Rejects with a Refusal. */
async function request<T>(method: string, path: string, session?: PageSession, body?: object): Promise<T> {
  let refusal: Partial<PageRefusal> = {};
  try {
    const response = await fetch(path, {
      method,
      headers: {
        ...(session && { "x-csrf-token": session.csrf_token }),
        ...(body && { "content-type": "application/json" }),
      },
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(REQUEST_LIMIT_MS),
    });
    const reply = response.status === 204 ? undefined : await response.json();
    if (response.ok) return reply;
    refusal = { ...reply };
  } catch {
    // The network failed, or a reverse proxy answered with its own error page.
  }
  if (refusal.code !== undefined && refusal.message !== undefined)
    throw new SignInRefusal(refusal.code, refusal.message);
  throw new SignInRefusal(
    undefined,
    "The gateway is not responding. Check your connection, turn your WireGuard tunnel off, and try again.",
  );
}
