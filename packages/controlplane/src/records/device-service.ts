/** What a gateway's record says about the key and the port with which it serves devices. */

import type { PeerBody } from "@arctic/core";
import * as z from "zod";

const key = z.string().regex(/^[\w-]{43}$/);

const serviceSchema = z.object({ public_key: key, port: z.int().min(1).max(65_535) });

/** The field `devices` of a peer's record. */
export type DeviceService = z.infer<typeof serviceSchema>;

export function deviceServiceOf(body: PeerBody | undefined): DeviceService | undefined {
  return serviceSchema.safeParse((body as { readonly devices?: unknown } | undefined)?.devices).data;
}

const announcedKeysSchema = z.object({
  /** The public key with which the peer serves devices outside a failover. */
  own_key: key,
  /** Other gateways encrypt to this key. Its private half never leaves the peer. */
  transfer_key: key,
  /** The failover's private key, sealed for each recipient. */
  sealed: z.record(z.string(), z.string()),
  /** Present if the peer's key for devices is an imported server's: the version of that server's settings. */
  imported: z.int().optional(),
});

/** The field `device_keys` of a peer's record. It is absent if the peer's agent or data plane cannot share a key. */
export type AnnouncedKeys = z.infer<typeof announcedKeysSchema>;

export function announcedKeysOf(body: PeerBody | undefined): AnnouncedKeys | undefined {
  return announcedKeysSchema.safeParse((body as { readonly device_keys?: unknown } | undefined)?.device_keys).data;
}
