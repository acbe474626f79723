import type { ClusterNode, Notice } from "@arctic/core";
import { clock } from "../base/clock.ts";
import type { Terms } from "../base/host-error.ts";
import type { HostWarning } from "./contract.ts";

export interface WarningsOptions {
  readonly terms: Terms;
  readonly storeName: string;
  readonly node: () => ClusterNode;
  readonly onWarning: ((warning: HostWarning) => void) | undefined;
}

/**
 * How long to wait before warning of clock skew. After a suspend or a clock correction, the clocks seem to differ until
 * the other members have answered.
 */
const CLOCK_SETTLES_MS = 3_000;
/** The minimum interval between two warnings with the same code. */
const WARNED_EVERY_MS = 600_000;

/** Returns the function that passes a warning to the application, or else to the console. */
export function warnerOf(terms: Terms, onWarning: WarningsOptions["onWarning"]): (warning: HostWarning) => void {
  const warn = onWarning ?? (({ message }) => console.warn(`${terms.library}: ${message}`));
  // Defer the callback, because the node may be in the middle of a step.
  return (warning) => queueMicrotask(() => warn(warning));
}

/** Reports problems that a person has to fix to the application. */
export class Warnings {
  readonly #options: WarningsOptions;
  readonly #warnedAtByCode = new Map<string, number>();
  #cancelClockCheck: (() => void) | undefined;

  constructor(options: WarningsOptions) {
    this.#options = options;
  }

  onNotice(notice: Notice): void {
    const { terms, storeName } = this.#options;
    if (notice.type === "clock_skew") {
      this.#cancelClockCheck?.();
      this.#cancelClockCheck = clock.after(CLOCK_SETTLES_MS, () => this.#checkClock());
    }
    if (notice.type === "duplicate_identity")
      this.warn(
        "duplicate_device",
        `a copy of ${storeName} runs as this ${terms.device}, too: close one, and let it join with an invite and a new store`,
      );
  }

  warn(code: HostWarning["code"], message: string): void {
    const { terms, onWarning } = this.#options;
    const now = clock.elapsedMs();
    if (now < (this.#warnedAtByCode.get(code) ?? Number.NEGATIVE_INFINITY) + WARNED_EVERY_MS) return;
    this.#warnedAtByCode.set(code, now);
    warnerOf(terms, onWarning)({ code, message });
  }

  stop(): void {
    this.#cancelClockCheck?.();
  }

  #checkClock(): void {
    const skewMs = this.#options.node().cluster.clockSkewMs;
    if (skewMs === undefined) return;
    const { device } = this.#options.terms;
    const how = `${Math.round(Math.abs(skewMs) / 60_000)} minutes ${skewMs > 0 ? "behind" : "ahead"}`;
    this.warn("clock_differs", `this ${device}'s clock seems ${how}: check it, and those of the connected ${device}s`);
  }
}
