import { NFT_TABLE } from "../desired/names.ts";
import type { TableParts } from "./nft.ts";
import { type Chain, elementsText, hookText, type NftElement, type NftSet, setBody } from "./nft-objects.ts";

/**
 * Builds one transaction for `nft -f -` that changes only what differs between two tables. Returns an empty text if nothing
 * differs. The kernel must contain exactly `before`.
 */
export function nftDifference(before: TableParts, after: TableParts): string {
  const sets = differenceOf(before.sets, after.sets, ({ kind, name, type }) => `${kind} ${name} ${type}`);
  const chains = differenceOf(before.chains, after.chains, ({ name }) => name);
  const rewritten = chains.kept.filter(({ was, is }) => was.rules.join("\n") !== is.rules.join("\n"));
  const elements = sets.kept
    .filter(({ was, is }) => !hasSameElements(was, is))
    .map(({ was, is }) => elementChanges(was, is));
  return [
    ...chains.gone.map(({ name }) => `flush chain inet ${NFT_TABLE} ${name}`),
    ...rewritten.map(({ is }) => `flush chain inet ${NFT_TABLE} ${is.name}`),
    // Delete unreferenced objects before new objects can reuse their names.
    ...chains.gone.map(({ name }) => `delete chain inet ${NFT_TABLE} ${name}`),
    ...sets.gone.map(({ kind, name }) => `delete ${kind} inet ${NFT_TABLE} ${name}`),
    ...elements.flatMap(({ removed }) => removed),
    ...sets.added.map((set) => `add ${set.kind} inet ${NFT_TABLE} ${set.name} ${setBody(set)}`),
    ...elements.flatMap(({ added }) => added),
    // Chains are created before rules that jump to them.
    ...chains.added.map((chain) => `add chain inet ${NFT_TABLE} ${chain.name}${hookOf(chain)}`),
    ...rewritten.flatMap(({ is }) => chainRules(is)),
    ...chains.added.flatMap(chainRules),
  ].join("\n");
}

interface Difference<T> {
  readonly gone: readonly T[];
  readonly added: readonly T[];
  readonly kept: readonly { readonly was: T; readonly is: T }[];
}

function differenceOf<T>(before: readonly T[], after: readonly T[], keyOf: (item: T) => string): Difference<T> {
  const wasByKey = new Map(before.map((item) => [keyOf(item), item]));
  const keys = new Set(after.map(keyOf));
  return {
    gone: before.filter((item) => !keys.has(keyOf(item))),
    added: after.filter((item) => !wasByKey.has(keyOf(item))),
    kept: after.flatMap((is) => {
      const was = wasByKey.get(keyOf(is));
      return was === undefined ? [] : [{ was, is }];
    }),
  };
}

/** A fast check for the common case: most sets are unchanged and in the same order. */
function hasSameElements(was: NftSet, is: NftSet): boolean {
  return (
    was.elements.length === is.elements.length &&
    was.elements.every(({ key, value }, at) => key === is.elements[at]?.key && value === is.elements[at]?.value)
  );
}

function elementChanges(was: NftSet, is: NftSet): { removed: string[]; added: string[] } {
  const valueByKey = new Map(was.elements.map(({ key, value }) => [key, value ?? ""]));
  const added: NftElement[] = [];
  for (const element of is.elements) {
    if (valueByKey.get(element.key) === (element.value ?? "")) valueByKey.delete(element.key);
    else added.push(element);
  }
  const gone = [...valueByKey.keys()].map((key) => ({ key }));
  const line = (verb: string, elements: readonly NftElement[]): string[] =>
    elements.length === 0 ? [] : [`${verb} element inet ${NFT_TABLE} ${is.name} { ${elementsText(elements)} }`];
  return { removed: line("delete", gone), added: line("add", added) };
}

const hookOf = ({ hook }: Chain): string => (hook === undefined ? "" : ` { ${hookText(hook)}; }`);

function chainRules({ name, rules }: Chain): string[] {
  return rules.map((rule) => `add rule inet ${NFT_TABLE} ${name} ${rule}`);
}
