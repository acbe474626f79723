import * as z from "zod";
import { instant } from "./common/fields.ts";
import { base, type Operation } from "./common/operation.ts";
import { discoverySchema, jwksSchema } from "./credential.ts";

const liveSchema = z.object({ status: z.literal("ok"), timestamp: instant });

export { type Fault, faultSchema, faults } from "./common/fault.ts";

export const checkSchema = z.object({
  name: z.string(),
  /** A peer with warnings is still ready. */
  status: z.enum(["ok", "warning", "failing"]),
  reason: z.string().optional(),
});
const readySchema = z.object({
  status: z.enum(["ready", "not_ready"]),
  timestamp: instant,
  checks: z.array(checkSchema),
});
export type Readiness = z.infer<typeof readySchema>;
export type Check = z.infer<typeof checkSchema>;

/** Health checks, and the keys that verify tokens. */
export const healthOperations = {
  getLive: {
    ...base,
    method: "GET",
    path: "/livez",
    access: "public",
    before: "always",
    license: "exempt",
    summary: "Whether the process is running",
    reply: liveSchema,
  },
  getReady: {
    ...base,
    method: "GET",
    path: "/readyz",
    access: "own_rule",
    before: "always",
    license: "exempt",
    summary:
      "Whether the peer can do its work, check by check; 503 if not. The reasons need a token, except on loopback",
    reply: readySchema,
  },
  getDiscovery: {
    ...base,
    method: "GET",
    path: "/.well-known/openid-configuration",
    access: "public",
    license: "exempt",
    summary: "Authorization server metadata (RFC 8414)",
    reply: discoverySchema,
  },
  getJwks: {
    ...base,
    method: "GET",
    path: "/.well-known/jwks.json",
    access: "public",
    license: "exempt",
    summary: "The public keys of all credentials, which verify their tokens",
    reply: jwksSchema,
  },
} as const satisfies Record<string, Operation>;
