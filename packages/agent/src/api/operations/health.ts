import { discoverySchema, jwksSchema, liveSchema, readySchema } from "../schema/index.ts";
import { base, type Operation } from "./operation.ts";

/** Health checks, and the keys that verify tokens. */
export const healthOperations = {
  getLive: {
    ...base,
    method: "GET",
    path: "/livez",
    access: "public",
    before: "always",
    license: "exempt",
    summary: "Whether the process runs",
    reply: liveSchema,
  },
  getReady: {
    ...base,
    method: "GET",
    path: "/readyz",
    access: "public",
    before: "always",
    license: "exempt",
    summary: "Whether the peer can do its work, check by check; 503 if not",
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
    summary: "The public keys of all clients, which verify their tokens",
    reply: jwksSchema,
  },
} as const satisfies Record<string, Operation>;
