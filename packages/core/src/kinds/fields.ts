import { networkOf, parseAddress, parseCidr } from "../encoding/cidr.ts";
import { integer, matching, type Shape, text } from "../encoding/shape.ts";

/** Fields that several documents share. */

export const port = integer(1, 65535);
export const label = text(0, 128);
export const tlsFingerprint = matching((value) => /^[0-9a-f]{64}$/.test(value), "not a SHA-256 in lower-case hex");
export const cidr = /* @__PURE__ */ matching((value) => parseCidr(value) !== undefined, "not a canonical CIDR");

/** `host:port`; an IPv6 host in brackets. */
export const address = matching(
  (value) =>
    value.length <= 262 &&
    /^(\[[0-9a-f:]+\]|[A-Za-z0-9.-]+):\d{1,5}$/.test(value) &&
    Number(value.slice(value.lastIndexOf(":") + 1)) <= 65535,
  "not host:port",
);

/** A canonical address with a prefix length, such as `10.0.0.7/24`. */
export function interfaceAddress(family: 4 | 6): Shape<string> {
  return matching((value) => {
    const [host = ""] = value.split("/");
    return networkOf(value) !== undefined && parseAddress(host)?.family === family;
  }, `not a canonical IPv${family} address with a prefix length`);
}
