/** The key, the port and the preshared keys that a gateway takes over from an existing WireGuard server. */

import * as z from "zod";
import type { Operation } from "./common/operation.ts";
import { read, withoutReply, write } from "./common/policy.ts";

/** The most devices in one import. */
export const MAX_IMPORTED = 5_000;

const key = z.string().regex(/^[\w-]{42}[AEIMQUYcgkosw048]$/, "is not a key of 32 bytes in base64url");
const port = z.int().min(1).max(65_535);
const shared = { path: "/v1/imported-server", isAboutItself: true } as const;

export const importedServerOperations = {
  checkImportedServer: {
    ...read,
    ...shared,
    method: "POST",
    path: "/v1/imported-server/check",
    summary: "Whether the called gateway can take over a WireGuard server with this key and port",
    body: z.strictObject({
      public_key: key,
      port,
      /** The public keys of the server's clients. Some may be devices already, for example of a host that this gateway replaces. */
      client_keys: z.array(key).max(MAX_IMPORTED).optional(),
    }),
    reply: z.object({
      is_port_taken: z.boolean(),
      /**
       * The gateway's IPv4 addresses with their prefix lengths, except on tunnels and container bridges.
       */
      addresses: z.array(z.object({ cidr: z.string(), link: z.string(), has_default_route: z.boolean() })),
    }),
  },
  putImportedServer: {
    ...write,
    ...shared,
    hasSecretBody: true,
    method: "PUT",
    summary: "Makes the called gateway serve devices with a WireGuard server's key and port. It is never relayed",
    body: z.strictObject({
      private_key: key,
      port,
      /** By the device's public key. `null` removes a preshared key, and devices that are not listed keep theirs. */
      preshared_keys: z.record(key, key.nullable()),
    }),
    reply: z.object({ is_changed: z.boolean() }),
  },
  deleteImportedServer: {
    ...write,
    ...shared,
    ...withoutReply,
    method: "DELETE",
    license: "exempt",
    summary: "Erases the imported keys at the called gateway, which must have no devices",
  },
} as const satisfies Record<string, Operation>;
