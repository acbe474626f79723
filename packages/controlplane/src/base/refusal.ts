/** The error with which a decision refuses a request. */

import { hideSecrets } from "@arctic/client/portable";
import { type ProblemBody, type ProblemCode, STATUS_BY_CODE } from "@arctic/client/schema";

/** The refusal of a request, as the caller sees it. The message says what happened, to what, and what to do. */
export class Refusal extends Error {
  override readonly name = "Refusal";
  readonly code: ProblemCode;
  readonly status: number;
  readonly details: unknown;

  constructor(code: ProblemCode, message: string, details?: unknown) {
    super(message);
    this.code = code;
    this.status = STATUS_BY_CODE[code];
    this.details = details;
  }

  toBody(): ProblemBody {
    const body = {
      error: this.message,
      code: this.code,
      ...(this.details === undefined ? {} : { details: this.details }),
    };
    // Hide secrets: a refusal may quote the request, and callers sometimes put a secret in the wrong place.
    return JSON.parse(hideSecrets(JSON.stringify(body))) as ProblemBody;
  }
}

/** Returns the refusal of one field, such as `body.name`. A form shows it at that field. */
export function fieldRefusal(path: string, message: string, code: ProblemCode = "INVALID_REQUEST"): Refusal {
  return new Refusal(code, `${path}: ${message}`, { issues: [{ path, message }] });
}
