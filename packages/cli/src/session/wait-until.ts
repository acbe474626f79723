/** Waits until a change has reached the cluster's peers. */

import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "@arctic/core/internal/base";
import { EXIT, Failure } from "../host/failure.ts";

const CONVERGE_TIMEOUT_MS = 60_000;

/** Polls until `missing` returns nothing. Throws a Failure after the time limit. */
export async function waitUntil(what: string, missing: () => Promise<readonly string[]>): Promise<void> {
  const endAt = Date.now() + CONVERGE_TIMEOUT_MS;
  for (let pauses = 0; ; pauses += 1) {
    const left = await missing();
    if (left.length === 0) return;
    if (Date.now() >= endAt) {
      throw new Failure(
        EXIT.general,
        "NOT_SETTLED",
        `${what} took longer than ${CONVERGE_TIMEOUT_MS / 1000} s: ${left.join("; ")}.`,
        {
          next: "Run the same command again to continue from here.",
          details: { missing: left },
        },
      );
    }
    await sleep(backoffMs(pauses, 100, 2000));
  }
}
