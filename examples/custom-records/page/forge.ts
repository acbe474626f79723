import { type LiveRecord, nextVersion } from "@arctic/core";

/**
 * Returns a frame with a forged record: the real owner, key and signature, but a different text and a higher version.
 * This is the best possible forgery without the owner's secret key.
 */
export function forgedPush(record: LiveRecord, text: string, now: number): string {
  const forged = { ...record, version: nextVersion(record.version, now), body: { ...record.body, text } };
  return JSON.stringify({ type: "push", records: [forged] });
}
