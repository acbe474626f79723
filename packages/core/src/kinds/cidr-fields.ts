import { networkOf, parseAddress, parseCidr } from "../encoding/cidr.ts";
import { matching, type Shape } from "../encoding/shape.ts";

/** Fields that hold a network or an interface address. */

export const cidr = matching((value) => parseCidr(value) !== undefined, "not a canonical CIDR");
export const ipv4Interface = interfaceAddress(4);
export const ipv6Interface = interfaceAddress(6);

/** A canonical address with a prefix length, such as `10.0.0.7/24`. */
function interfaceAddress(family: 4 | 6): Shape<string> {
  return matching((value) => {
    const [host = ""] = value.split("/");
    return networkOf(value) !== undefined && parseAddress(host)?.family === family;
  }, `not a canonical IPv${family} address with a prefix length`);
}
