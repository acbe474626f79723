import { type FactsOf, type Fault, fault, faultText } from "@arctic/core/faults";

/** A request to the provider has failed. The message is for the log, and contains no secret. */
export class ProviderFailure extends Error {
  readonly facts: FactsOf<"provider_failed">;
  /** Present if the provider is overloaded: how long it wants no requests. */
  retryAfterMs: number | undefined;

  /** @param detail more for the log, such as the provider's own description */
  constructor(facts: FactsOf<"provider_failed">, detail?: string) {
    super(`${faultText(fault("provider_failed", facts))}${detail ? `. Detail: ${detail}` : ""}`);
    this.facts = facts;
  }

  get fault(): Fault {
    return fault("provider_failed", this.facts);
  }
}

/** Returns OAuth's error code. Other text is dropped, because a browser or the provider chose it. */
export function errorCodeFrom(given: unknown): string {
  return typeof given === "string" && /^[a-z_]{1,40}$/.test(given) ? given : "unknown error";
}

/** Shortens a provider's description of an error, and hides the secrets that it may quote. */
export function withoutSecrets(description: string, secrets: readonly (string | null | undefined)[]): string {
  const hidden = secrets.reduce<string>((text, one) => (one ? text.replaceAll(one, "[hidden]") : text), description);
  return hidden.replace(/[\w.~+/=%-]{24,}/g, "[hidden]").slice(0, 200);
}
