/** What the table of resources says about each resource, and the comparisons that resources share. Pure. */

import type { Settings } from "@arctic/client/portable";
import type { PolicyChange } from "@arctic/client/schema";
import type { Delegation, Device, Failover, ForwardedDomain, NamedServer, Network, Rule } from "@arctic/core/access";
import { contains } from "@arctic/core/access";
import { parseCidr } from "@arctic/core/cidr";

/** The policy, as the API lists it or as an agent holds it. An absent list counts as empty. */
export interface PolicyLists {
  readonly networks?: readonly Network[] | undefined;
  readonly deviceRange?: string | undefined;
  readonly deviceDefaults?: object | undefined;
  readonly failovers?: readonly Omit<Failover, "public_key">[] | undefined;
  /** May include enrolled devices, which are not resources. */
  readonly devices?: readonly ListedDevice[] | undefined;
  readonly suspensions?: readonly Suspension[] | undefined;
  readonly revokedKeys?: readonly { readonly device: string; readonly public_key: string }[] | undefined;
  readonly delegation?: Delegation | undefined;
  readonly blocks?: readonly Block[] | undefined;
  readonly clusterDomain?: { readonly domain: string; readonly etag?: string } | undefined;
  readonly servers?: readonly NamedServer[] | undefined;
  readonly domains?: readonly ForwardedDomain[] | undefined;
  readonly rules?: readonly Rule[] | undefined;
}

/** `name` is the device's name. */
export type Suspension = { readonly name: string; readonly public_key?: string };

/** `name` is the person's id. */
export type Block = { readonly name: string; readonly description?: string | undefined };

interface ListedDevice extends Omit<Device, "address"> {
  readonly person?: object | undefined;
  readonly suspension?: Pick<Device, "expires_at"> | undefined;
}

export interface Resource {
  /** The resource's type in a change set. */
  readonly change: PolicyChange["type"];
  /** The plural for people. For a setting, its name with an article. */
  readonly label: string;
  /** The fields that an operator sets, apart from the name. */
  readonly fields: readonly string[];
  /** The fields that an agent chooses if a change leaves them out. An existing item keeps their values. */
  readonly chosenFields?: readonly string[];
  /** The fields that an existing item keeps if a change leaves them out. A file that leaves them out removes them. */
  readonly keptFields?: readonly string[];
  /** The value with which a change turns off a chosen field. */
  readonly offByField?: Settings;
  /** Present if the resource is a setting, of which a cluster has at most one. Its record is `setting:ID`. */
  readonly settingId?: string;
  /** True if the resource locks somebody out. Only its own command lifts a lock: no file, rollback or merge does. */
  readonly isLock?: true;
  /** A setting with its default value has no item. */
  itemsIn(lists: PolicyLists): readonly object[] | undefined;
  /** Returns the value of a change, if it differs from the settings. `undefined` settings are a deletion. */
  changeValueOf?(settings: Settings | undefined): object | null;
}

/** Whether one CIDR contains another. `undefined` stands for all addresses. */
export function covers(outer: unknown, inner: unknown): boolean {
  if (outer === undefined) return true;
  const outerCidr = parseCidr(String(outer));
  const innerCidr = parseCidr(String(inner));
  return outerCidr !== undefined && innerCidr !== undefined && contains(outerCidr, innerCidr);
}

export function hasNewItem(before: unknown, after: unknown): boolean {
  return (after as readonly string[]).some((item) => !(before as readonly string[]).includes(item));
}
