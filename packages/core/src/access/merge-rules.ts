/** Says how concurrent edits of one field combine, so that what either edit has closed stays closed. */
import { msFromRfc3339 } from "../base/time.ts";
import { parseCidr } from "../encoding/cidr.ts";
import { hasShape, type Shape } from "../encoding/shape.ts";
import { deviceShape } from "./devices.ts";
import { domainShape, serverShape } from "./dns.ts";
import { isSelectorOfPeer } from "./gateway-selectors.ts";
import { commonPorts, contains, formatPorts, joinPorts, type Match, parsePorts } from "./match.ts";
import { networkShape } from "./networks.ts";
import { ruleShape } from "./rules.ts";
import { delegationShape } from "./sign-in/delegation.ts";
import { isIn, isSame, itemsOf, type MergeRules, type Value } from "./versions/merge.ts";
import { DELEGATION, DEVICE_DEFAULTS } from "./versions/subjects.ts";

export const MERGE_RULES: MergeRules = {
  isValid: isValidMerge,
  byField: {
    from: mergeGrants,
    to: mergeGrants,
    groups: mergeGrants,
    ports: mergePorts,
    except: mergeExceptions,
    expires_at: (base, earlier, later) => (endOf(earlier) < Math.min(endOf(base), endOf(later)) ? earlier : later),
  },
};

const SHAPE_BY_TYPE: Readonly<Record<string, Shape<unknown>>> = {
  network: networkShape,
  device: deviceShape,
  rule: ruleShape,
  server: serverShape,
  domain: domainShape,
};

function isValidMerge(subject: string, value: unknown): boolean {
  const [type = ""] = subject.split(":");
  if (Object.hasOwn(SHAPE_BY_TYPE, type)) return hasShape(SHAPE_BY_TYPE[type] as Shape<unknown>, value);
  return subject === DEVICE_DEFAULTS || (subject === DELEGATION && hasShape(delegationShape, value));
}

/**
 * An item that either edit has removed stays removed. If the later edit has replaced such an item, its replacement may
 * stand for the same addresses, so only what both replacements have in common stays.
 */
function mergeGrants(base: Value, earlier: Value, later: Value): Value {
  const kept = itemsOf(later).filter((item) => isIn(earlier, item) || !isIn(base, item));
  if (itemsOf(base).every((item) => isIn(earlier, item) || isIn(later, item))) return kept;
  const addedBy = (list: Value) => itemsOf(list).filter((item) => !isIn(base, item));
  const isCoveredBy = (list: Value, item: Value) => addedBy(list).some((outer) => covers(outer, item));
  return [
    ...kept.filter((item) => isIn(earlier, item) || isCoveredBy(earlier, item)),
    ...addedBy(earlier).filter((item) => !isIn(later, item) && isCoveredBy(later, item)),
  ];
}

function covers(outer: Value, inner: Value): boolean {
  // Two gateways have no address in common, so both replacements stay.
  if (isSelectorOfPeer(String(outer)) && isSelectorOfPeer(String(inner))) return true;
  const [one, other] = [parseCidr(String(outer)), parseCidr(String(inner))];
  return one && other ? contains(one, other) : isSame(outer, inner);
}

/** Absent ports allow everything. A range of the later edit that touches a closed port shrinks to the earlier edit's ports. */
function mergePorts(base: Value, earlier: Value, later: Value): Value {
  const [was, open] = [rangesOf(base), rangesOf(earlier)];
  const closesAnyOf = (ranges: Match["ports"]) => {
    const before = commonPorts(ranges, was);
    return JSON.stringify(joinPorts([before])) !== JSON.stringify(joinPorts([commonPorts(before, open)]));
  };
  if (later === undefined) return closesAnyOf(undefined) ? earlier : undefined;
  const ranges = rangesOf(later)?.flatMap((one) => (closesAnyOf([one]) ? (commonPorts([one], open) ?? []) : one));
  return [...new Set(ranges?.map(formatPorts))];
}

function rangesOf(ports: Value): Match["ports"] {
  return ports === undefined ? undefined : itemsOf(ports).flatMap((text) => parsePorts(String(text)) ?? []);
}

function mergeExceptions(base: Value, earlier: Value, later: Value): Value {
  const items = [...itemsOf(later), ...itemsOf(earlier).filter((item) => !isIn(base, item) && !isIn(later, item))];
  return items.length === 0 ? undefined : items;
}

function endOf(expiry: Value): number {
  return msFromRfc3339(String(expiry)) ?? Number.POSITIVE_INFINITY;
}
