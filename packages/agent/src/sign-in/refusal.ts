import type { PageRefusalCode } from "@arctic/client/internal";

/** A refused request. The person gets the code's text, and the log gets the message, which must not contain a secret. */
export class SignInRefusal extends Error {
  readonly code: PageRefusalCode;

  constructor(code: PageRefusalCode, reason: string) {
    super(reason);
    this.code = code;
  }
}
