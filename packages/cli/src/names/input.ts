/** Reads the names and addresses that people type into the commands for names and rules. */
import { type Client, serverInputSchema } from "@arctic/client";
import { selectorShortener } from "@arctic/controlplane";
import { parseCidr } from "@arctic/core/cidr";
import {
  DNS_LIMITS,
  mapSelectors,
  readDnsName,
  type Selectors,
  selectorsOf,
  withoutClusterDomain,
} from "@arctic/core/internal";
import { listFlag } from "../access/flags.ts";
import { unlessForbidden } from "../access/observe.ts";
import { usageFailure, valueFrom } from "../host/failure.ts";

/** Returns a server's name without the cluster domain. Throws a Failure if the text is not a DNS name. */
export function serverNameFrom(text: string, clusterDomain: string): string {
  if (text.includes("*"))
    throw usageFailure("a server's own name cannot be a wildcard.", `Choose a name, and add --alias '${text}'.`);
  return valueFrom("the name", withoutClusterDomain(text.trim(), clusterDomain), readDnsName);
}

/** Reads addresses from several words, each of which may be a list with commas. Throws a Failure. */
export function addressesFrom(words: readonly string[]): string[] {
  const texts = words.flatMap((word) => word.split(/[,;\s]+/)).filter((text) => text !== "");
  const addresses = texts.map((text) => {
    const parsed = serverInputSchema.shape.addresses.element.safeParse(text);
    if (parsed.success) return parsed.data;
    throw usageFailure(`the address "${text}" ${parsed.error.issues[0]?.message}.`);
  });
  if (addresses.length === 0 || addresses.length > DNS_LIMITS.addresses)
    throw usageFailure(`a server needs from 1 to ${DNS_LIMITS.addresses} addresses.`);
  return [...new Set(addresses)];
}

/** Replaces the full names of servers, devices and gateways in a rule with the names that rules use. */
export async function withShortNames<T extends Selectors>(client: Client, rule: T): Promise<T> {
  const mayBeFull = (selector: string) => selector.includes(".") && parseCidr(selector) === undefined;
  if (!selectorsOf(rule).some(mayBeFull)) return rule;
  const setting = await unlessForbidden(client.getClusterDomain());
  if (setting === undefined) return rule;
  const [networks, devices, servers] = await Promise.all([
    client.allNetworks(),
    client.allDevices(),
    client.allServers(),
  ]);
  const short = selectorShortener({ networks, devices, servers }, setting.domain);
  return mapSelectors(rule, short);
}

export const aliasFlag = listFlag(
  "NAMES",
  "Full names or wildcards for the same addresses, such as wiki.example.org. An empty value removes them.",
);

/** Returns the field that `--alias` sets. Throws a Failure. */
export function aliasesFrom(words: readonly string[] | undefined): { aliases?: string[] | undefined } {
  if (words === undefined) return {};
  const texts = words.flatMap((word) => word.split(/[,;\s]+/)).filter((text) => text !== "");
  const parsed = serverInputSchema.shape.aliases.safeParse(texts.length > 0 ? texts : undefined);
  if (parsed.success) return { aliases: parsed.data };
  throw usageFailure(`--alias ${parsed.error.issues[0]?.message}.`);
}
