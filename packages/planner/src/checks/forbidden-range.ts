import { parseCidr } from "@arctic/core/cidr";
import { forbiddenKindOf } from "@arctic/dataplane/internal/addresses";

/** Returns why no exit would carry traffic to the CIDR, or undefined if exits carry it. */
export function forbiddenRangeText(text: string | undefined): string | undefined {
  const { family = 4, network: value = 0n, prefix = 0 } = parseCidr(text ?? "") ?? {};
  const kind = prefix === 0 ? undefined : forbiddenKindOf({ family, value });
  return kind && `no exit carries traffic to ${text}, because its first address is ${kind}`;
}
