/** Builds and signs operators' tokens and records. The agent uses the same functions for callers that cannot sign. */
export { oldHashOf, proofOfOldHash } from "./compat/old-credentials.ts";
export * from "./signing/change-set.ts";
export * from "./signing/named-client.ts";
export * from "./signing/secret.ts";
export * from "./signing/service-grant.ts";
export * from "./signing/sign-token.ts";
export * from "./signing/statements.ts";
