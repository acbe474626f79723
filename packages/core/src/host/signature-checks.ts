import * as LIMITS from "../base/limits.ts";
import type { Millis } from "../base/time.ts";
import type { Crypto } from "../crypto/crypto.ts";
import { isTorsionFree } from "../crypto/noble-crypto.ts";
import { isAcceptableKey } from "../crypto/strict-ed25519.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../encoding/base64url.ts";
import { concatBytes } from "../encoding/framing.ts";
import { decodeMessage } from "../gossip/message.ts";
import { checkRecordProof, checkRecordShape, type SignedRecord } from "../registry/record.ts";
import { isOwnAdmission } from "../trust/authority.ts";
import { isConsented } from "../trust/consent.ts";
import { sortedDecisions } from "../trust/decision.ts";

/** The crypto provider, and how to pause between checks. */
export interface SignatureChecksOptions {
  readonly crypto: Crypto;
  readonly elapsedMs: () => Millis;
  /** Resolves after the host has done its pending work, such as drawing the page. */
  readonly pause: () => Promise<void>;
  /**
   * A `verify` of the runtime that runs on another thread, such as Web Cryptography's. It must use the same equation as
   * `crypto`. If its promise rejects, `crypto` verifies the signature instead.
   */
  readonly verifyAsync?: ((...signed: Signed) => Promise<boolean>) | undefined;
}

type Signed = Parameters<Crypto["verify"]>;

/** The time slice between two pauses. One check takes a few milliseconds, and a page draws every 16 ms. */
const SLICE_MS = 2;
const MOST_RUNNING = 8;
const MOST_KNOWN = 16_384;

/**
 * Verifies signatures before a node needs them, with pauses that keep a web page responsive. The node gets `crypto`,
 * which caches the results. The node still applies all its own checks, and skips only the computations.
 */
export class SignatureChecks {
  readonly crypto: Crypto;
  readonly #options: SignatureChecksOptions;
  readonly #resultByCheck = new Map<string, boolean>();
  #sliceBegan = Number.NEGATIVE_INFINITY;

  constructor(options: SignatureChecksOptions) {
    const { crypto } = options;
    this.#options = options;
    this.crypto = {
      ...crypto,
      verify: (...signed) => this.#once(inputOf(signed), () => crypto.verify(...signed)),
      isTorsionFree: (key) => this.#once(key, () => crypto.isTorsionFree?.(key) ?? isTorsionFree(key)),
    };
  }

  /**
   * Verifies the records in a link's message. `isHeld` returns true for a record that the node already holds and will
   * not check.
   */
  async prepareMessage(text: string, isHeld: (record: SignedRecord) => boolean): Promise<void> {
    // The node checks the signatures of a handshake itself, so each message needs a slice of its own.
    await this.#rest();
    const message = decodeMessage(text);
    if (!message.ok || !("records" in message.value)) return;
    const shaped = message.value.records.map(checkRecordShape);
    const records = shaped.flatMap((record) => (record.ok && !isHeld(record.value) ? [record.value] : []));
    const verified = await this.#verifyAsync(records, checkRecordProof);
    const keys = new Set<string>();
    let faults = 0;
    for (const record of records) {
      if (!verified.has(record)) {
        // Stop early: the node closes a link that has more faults than this.
        if (!checkRecordProof(this.crypto, record).ok && ++faults > LIMITS.refusalsPerMinute) return;
        await this.#rest();
      }
      if (keys.has(record.key)) continue;
      keys.add(record.key);
      isAcceptableKey(bytesFromBase64url(record.key) ?? new Uint8Array(), this.crypto);
      await this.#rest();
    }
    await this.prepareConsents(records);
  }

  /** Verifies the consents in decisions. At startup, a node checks the consents of all decisions in its store. */
  async prepareConsents(records: readonly SignedRecord[]): Promise<void> {
    const { credentialsByOwner, rotationsByClient, admissions } = sortedDecisions(records);
    const agreed = admissions.filter(isOwnAdmission);
    const decisions = [...credentialsByOwner.values(), ...rotationsByClient.values(), agreed].flat();
    await this.#verifyAsync(decisions, isConsented);
    for (const decision of decisions) {
      isConsented(this.crypto, decision);
      await this.#rest();
    }
  }

  /**
   * Verifies the signatures that `check` needs with `verifyAsync`, if possible. Returns the items with a valid
   * signature.
   */
  async #verifyAsync<T>(items: readonly T[], check: (crypto: Crypto, item: T) => unknown): Promise<ReadonlySet<T>> {
    const { verifyAsync } = this.#options;
    const verified = new Set<T>();
    if (verifyAsync === undefined) return verified;
    const remember = async (item: T, signed: Signed) => {
      const result = await verifyAsync(...signed);
      if (this.#once(inputOf(signed), () => result)) verified.add(item);
    };
    const running: Promise<void>[] = [];
    for (const item of items) {
      const verify = (...signed: Signed) => running.push(remember(item, signed).catch(() => undefined)) > 0;
      check({ ...this.crypto, verify }, item);
      // Limit the batch, because a browser handles all pending results before it returns to the page.
      if (running.length >= MOST_RUNNING) await Promise.all(running.splice(0));
      await this.#rest();
    }
    await Promise.all(running);
    return verified;
  }

  /** Pauses if the current time slice has ended. */
  async #rest(): Promise<void> {
    const { elapsedMs, pause } = this.#options;
    if (elapsedMs() - this.#sliceBegan < SLICE_MS) return;
    await pause();
    this.#sliceBegan = elapsedMs();
  }

  #once(input: Uint8Array, check: () => boolean): boolean {
    const key = base64urlFromBytes(this.#options.crypto.sha256(input));
    const known = this.#resultByCheck.get(key);
    if (known !== undefined) return known;
    const result = check();
    if (this.#resultByCheck.size >= MOST_KNOWN) this.#resultByCheck.clear();
    this.#resultByCheck.set(key, result);
    return result;
  }
}

function inputOf([key, message, signature]: Signed): Uint8Array {
  return concatBytes(key, signature, message);
}
