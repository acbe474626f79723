/** Builds and signs operators' tokens and records. The agent uses the same functions for callers that cannot sign. */

export * from "./signing/named-client.ts";
export * from "./signing/secret.ts";
export * from "./signing/service-grant.ts";
export * from "./signing/sign-token.ts";
export {
  completed,
  deviceStatements,
  dismissalStatements,
  isVersion,
  type Knowledge,
  networkStatements,
  recordAbout,
  ruleStatements,
  type SigningFacts,
  type Statement,
  signingFactsSchema,
  signStatement,
  withKnowledge,
} from "./signing/statements.ts";
export { oldHashOf, proofOfOldHash } from "./stored/hashed-secrets.ts";
