/** Finds the items that changes target, and checks the changes' conditions. */

import type { PolicyChange } from "@arctic/client/schema";
import { canonicalJson } from "@arctic/core";
import { type Authored, firstNames, type Policy, type Rule, withNames } from "@arctic/core/access";
import { jsonFromBody } from "../base/json-body.ts";
import { Refusal } from "../base/refusal.ts";
import { type Conditions, checkConditions, etagOf } from "./conditions.ts";

type Named = Authored & { readonly name: string; readonly first_name?: string | undefined };

/** A change with its conditions. A single route passes on its headers, which can list several entity tags. */
export type Requested<Type extends PolicyChange["type"] = PolicyChange["type"]> = Extract<
  PolicyChange,
  { readonly type: Type }
> & { readonly conditions: Conditions };

/** Returns the item with this name. Throws Refusal if there is none. */
export function existing<T extends Named>(what: string, name: string, all: readonly T[]): T {
  const found = all.find((one) => one.name === name);
  if (found !== undefined) return found;
  const names = all.slice(0, 10).map((one) => one.name);
  const others = names.length === 0 ? `the cluster has no ${what}s` : `there are ${names.join(", ")}`;
  throw new Refusal(
    "NOT_FOUND",
    `there is no ${what} ${name}; ${others}${all.length > names.length ? " and more" : ""}`,
  );
}

/**
 * Pairs each change of one type with the item that it targets. Throws Refusal if a condition does not hold, if a deleted
 * item does not exist, or if two changes target the same item.
 */
export function withTargets<
  T extends Named,
  C extends Requested<"network" | "device" | "rule" | "failover" | "server" | "domain">,
>(policy: Policy, all: readonly T[], changes: readonly C[]): { change: C; before: T | undefined }[] {
  const byName = new Map(all.map((item) => [item.name, item]));
  // Only networks can pass a name on, because their records keep their first names.
  const freed = new Set(changes.filter(freesNetworkName).map(({ name }) => name));
  const seen = new Set<string>();
  return changes.map((change) => {
    const { type, name, value, conditions } = change;
    const takesFreedName = change.if_new === true && freed.has(name) && !freesNetworkName(change);
    const before = takesFreedName ? undefined : byName.get(name);
    const key = `${name} ${takesFreedName}`;
    if (seen.has(key)) throw new Refusal("INVALID_REQUEST", `two changes are about the ${type} ${name}: remove one`);
    seen.add(key);
    checkConditions(conditions, before && etagFor(policy, before), `the ${type} ${name}`);
    if (before === undefined && (value === null || "name" in value)) existing(type, name, takesFreedName ? [] : all);
    return { change, before };
  });
}

function freesNetworkName(change: Requested): boolean {
  return change.type === "network" && (change.value === null || (change.value.name ?? change.name) !== change.name);
}

export function signedPartOf({ name: _, first_name: __, changed_at: ___, changed_by: ____, ...value }: Named): object {
  return value;
}

const firstNamesByPolicy = new WeakMap<Policy, ReadonlyMap<string, string>>();

/** Returns the entity tag of a named item. A rule keeps its tag if one of its networks is renamed. */
export function etagFor(policy: Policy, named: Named): string {
  const value = signedPartOf(named);
  const names = firstNamesByPolicy.get(policy) ?? firstNames(policy.networks);
  firstNamesByPolicy.set(policy, names);
  return etagOf(canonicalJson(jsonFromBody("from" in value ? withNames(value as Rule, names) : value)));
}

export function etagOfDefaults({ deviceDefaults }: Policy): string {
  return etagOf(canonicalJson(jsonFromBody(deviceDefaults)));
}
