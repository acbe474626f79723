/** Reads the shared values of 0.8, which have no dots. Such a record stays until its value is changed. */
import { bytesFromBase64url } from "../../../encoding/base64url.ts";
import type { LiveRecord } from "../../../registry/record.ts";

/** The first six bytes of the signature stand for the write's number, in a run without a name. */
export function dotOfUnnumbered({ signature }: LiveRecord): readonly [string, number] {
  const bytes = bytesFromBase64url(signature.slice(0, 8)) ?? new Uint8Array();
  return ["", bytes.reduce((number, byte) => number * 256 + byte, 0)];
}
