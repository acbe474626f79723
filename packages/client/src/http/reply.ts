import { problemSchema } from "../schema/common/problem.ts";
import { ApiError } from "./error.ts";

/** Parses the refusal in a reply. The reply may also come from a server that is not an agent. */
export function problemOf(endpoint: string, status: number, text: string): ApiError {
  try {
    const parsed = problemSchema.safeParse(JSON.parse(text));
    if (parsed.success) {
      const { error, code, details, error_description } = parsed.data;
      const message = typeof error_description === "string" ? error_description : error;
      return new ApiError(endpoint, status, code, message, details);
    }
  } catch {
    // Not JSON: reported below.
  }
  return new ApiError(
    endpoint,
    status,
    "REPLY_MALFORMED",
    `${endpoint} answered ${status} without an Arctic problem; is it an agent?`,
  );
}

/** Parses the body of a reply. Throws ApiError if it is not JSON. */
export function jsonOf(endpoint: string, text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    throw new ApiError(endpoint, 200, "REPLY_MALFORMED", `${endpoint} did not answer with JSON; is it an agent?`);
  }
}
