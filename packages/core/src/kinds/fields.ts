import { integer, matching, text } from "../encoding/shape.ts";

/** Fields that several documents share. */

export const port = integer(1, 65535);
export const label = text(0, 128);
export const tlsFingerprint = matching((value) => /^[0-9a-f]{64}$/.test(value), "not a SHA-256 in lower-case hex");

/** `host:port`; an IPv6 host in brackets. */
export const address = matching(
  (value) =>
    value.length <= 262 &&
    /^(\[[0-9a-f:]+\]|[A-Za-z0-9.-]+):\d{1,5}$/.test(value) &&
    Number(value.slice(value.lastIndexOf(":") + 1)) <= 65535,
  "not host:port",
);
