import * as z from "zod";

/** The codes of the API's refusals, with their HTTP statuses. */
export const STATUS_BY_CODE = {
  INVALID_REQUEST: 400,
  INVALID_CIDR: 400,
  MISSING_FIELD: 400,
  INVALID_TRANSPORT: 400,
  UNAUTHORIZED: 401,
  TOKEN_EXPIRED: 401,
  FORBIDDEN: 403,
  API_INTERNAL_ONLY: 403,
  NOT_FOUND: 404,
  ALREADY_EXISTS: 409,
  ALREADY_BOOTSTRAPPED: 409,
  CONFLICT: 409,
  KEY_REVOKED: 409,
  UNDOES_CHANGES: 409,
  PRECONDITION_FAILED: 412,
  TOO_LARGE: 413,
  HANDSHAKE_FAILED: 422,
  LICENSE_MISMATCH: 422,
  LICENSE_INVALID: 422,
  LICENSE_EXPIRED: 422,
  NODE_LIMIT_EXCEEDED: 422,
  SERVICE_LIMIT_EXCEEDED: 422,
  PEER_UNREACHABLE: 422,
  CANNOT_REVOKE_CURRENT: 422,
  ADMISSION_NEEDED: 422,
  SIGNATURE_NEEDED: 422,
  PEER_LEFT: 422,
  RATE_LIMITED: 429,
  INTERNAL: 500,
  NOT_BOOTSTRAPPED: 503,
  OUTCOME_UNKNOWN: 504,
  STORAGE_FULL: 507,
} as const;
export type ProblemCode = keyof typeof STATUS_BY_CODE;
export const PROBLEM_CODES = Object.keys(STATUS_BY_CODE) as readonly ProblemCode[];

/** The body of a refusal. Clients must accept codes that they do not know. */
export const problemSchema = z.looseObject({
  error: z.string(),
  code: z.string(),
  details: z.unknown().optional(),
});
export type ProblemBody = z.infer<typeof problemSchema>;
