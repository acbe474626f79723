import type { ProblemCode } from "@arctic/client/schema";
import { Refusal } from "@arctic/controlplane/agent";
import type { Rejection, RejectionCode } from "@arctic/core";
import { StoreError } from "@arctic/core/host";
import type * as z from "zod";

/** Turns an error into a refusal. Returns `undefined` for a bug, whose details the caller must not see. */
export function refusalFromError(error: unknown): Refusal | undefined {
  if (error instanceof Refusal) return error;
  if (error instanceof StoreError) {
    return new Refusal(
      "STORAGE_FULL",
      `${error.isInEffect ? "" : "nothing was changed, because "}the change could not be written to disk: ${error.message}`,
      error.isInEffect ? { is_in_effect: true } : undefined,
    );
  }
  return undefined;
}

export function refusalFromRejection(rejection: Rejection): Refusal {
  return new Refusal(CODE_BY_REJECTION[rejection.code] ?? "INVALID_REQUEST", rejection.message);
}

/** Throws Refusal if core has rejected an input. */
export function throwIfRejected(rejection: Rejection | undefined): void {
  if (rejection !== undefined) throw refusalFromRejection(rejection);
}

const CODE_BY_REJECTION: Partial<Record<RejectionCode, ProblemCode>> = {
  license_malformed: "LICENSE_INVALID",
  license_root_unknown: "LICENSE_INVALID",
  license_signature_invalid: "LICENSE_INVALID",
  license_customer_mismatch: "LICENSE_MISMATCH",
  license_not_successor: "LICENSE_INVALID",
  license_expired: "LICENSE_EXPIRED",
  node_limit_exceeded: "NODE_LIMIT_EXCEEDED",
  service_limit_exceeded: "SERVICE_LIMIT_EXCEEDED",
  not_merged_yet: "CONFLICT",
  decision_without_right: "FORBIDDEN",
  peer_revoked: "PEER_LEFT",
  peer_left: "PEER_LEFT",
  peer_ended: "PEER_LEFT",
  peer_unreachable: "PEER_UNREACHABLE",
  record_quota: "CONFLICT",
};

/** Returns the refusal of a malformed request. Its message starts with the invalid field. */
export function refusalFromIssues(where: string, error: z.ZodError): Refusal {
  const issues = error.issues.map(({ path, message, code }) => ({ path: [where, ...path].join("."), message, code }));
  const [first] = error.issues;
  const place = [where, ...(first?.path ?? [])].join(".");
  return new Refusal(codeOfIssue(first), `${place}: ${first?.message ?? "malformed"}`, { issues: issues.slice(0, 20) });
}

function codeOfIssue(issue: z.core.$ZodIssue | undefined): ProblemCode {
  const last = issue?.path.at(-1);
  if (last === "transport_type") return "INVALID_TRANSPORT";
  if (issue?.code === "custom" && issue.params?.code === "INVALID_CIDR") return "INVALID_CIDR";
  if (issue?.code === "invalid_type" && issue.input === undefined) return "MISSING_FIELD";
  if (issue?.code === "invalid_union") return codeOfIssue(issue.errors[0]?.[0]);
  return "INVALID_REQUEST";
}
