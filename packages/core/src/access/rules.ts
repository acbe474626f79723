/** Rules: their fields, the form in which operators sign them, and the selectors in them. */
import { msFromRfc3339 } from "../base/time.ts";
import { parseCidr } from "../encoding/cidr.ts";
import { boolean, listOf, matching, optional } from "../encoding/shape.ts";
import { instant } from "../identity/fields.ts";
import { descriptive, type FieldTable, restricting, SEPARATE, valueShapeOf } from "./fields/table.ts";
import { parsePorts } from "./match.ts";
import { descriptionField, isName, MOST } from "./values.ts";

/** Allows clients to connect to servers. Each side lists networks, groups, named servers, CIDRs inside networks, or `all`. */
export interface Rule {
  readonly name: string;
  readonly from: readonly string[];
  readonly to: readonly string[];
  /** The networks, groups, devices, named servers and CIDRs that the rule leaves out of both sides. */
  readonly except?: readonly string[] | undefined;
  /** If absent, every protocol is allowed. */
  readonly ports?: readonly string[] | undefined;
  /**
   * False if the rule's TCP bypasses the proxy and travels through the tunnel, even if other rules also allow that
   * traffic.
   */
  readonly proxy?: boolean | undefined;
  /** True if a single address or a named server in `to` reaches the gateway that has this address. */
  readonly opens_gateways?: boolean | undefined;
  /** From this instant on, the rule allows nothing. */
  readonly expires_at?: string | undefined;
  /** Free text for people. It has no effect on traffic. */
  readonly description?: string | undefined;
}

/** Returns the instant at which the rule expires, or `Infinity` if it does not. */
export function endOfRule({ expires_at = "" }: Pick<Rule, "expires_at">): number {
  return msFromRfc3339(expires_at) ?? Number.POSITIVE_INFINITY;
}

const isSelector = (text: string): boolean => isName(text) || parseCidr(text) !== undefined;
const isException = (text: string): boolean => isSelector(text) || serverMarkedBy(text) !== undefined;
const selectors = listOf(matching(isSelector, "neither a name nor a canonical CIDR"), MOST.selectors, 1);
const exceptions = listOf(matching(isException, "neither a name nor a canonical CIDR"), MOST.selectors, 1);
const ports = matching((text) => parsePorts(text) !== undefined, "not a protocol with its ports");

/** The fields that an operator sets on a rule. `proxy` has a record of its own. */
export const RULE_FIELDS: FieldTable<Omit<Rule, "name">> = {
  from: restricting(selectors),
  to: restricting(selectors),
  except: restricting(optional(exceptions), "removes"),
  ports: restricting(optional(listOf(ports, MOST.ports, 1))),
  proxy: SEPARATE,
  // A gateway that ignores the field stays closed.
  opens_gateways: descriptive(optional(boolean)),
  expires_at: restricting(optional(instant)),
  description: descriptionField,
};

export const ruleShape = valueShapeOf<Omit<Rule, "name">>(RULE_FIELDS);

/** The fields of a rule that list selectors. Code that looks for a name in rules, or replaces one, uses the functions below. */
const SELECTOR_FIELDS = ["from", "to", "except"] as const;

/** A rule, or a request or a flag set with some of its selectors. */
export type Selectors = { readonly [Field in (typeof SELECTOR_FIELDS)[number]]?: readonly string[] | undefined };

/** Returns every name and CIDR that the rule refers to. */
export function selectorsOf(rule: Selectors): string[] {
  return SELECTOR_FIELDS.flatMap((field) => rule[field] ?? []);
}

/** Returns the rule with each selector replaced by `map(selector)`. */
export function mapSelectors<T extends Selectors>(rule: T, map: (selector: string) => string): T {
  const lists = SELECTOR_FIELDS.filter((field) => rule[field]).map((field) => [field, rule[field]?.map(map)]);
  return { ...rule, ...Object.fromEntries(lists) };
}

/** Returns the rule with its selectors renamed according to `names`. */
export function withNames<T extends Selectors>(rule: T, names: ReadonlyMap<string, string>): T {
  return names.size === 0 ? rule : mapSelectors(rule, (selector) => names.get(selector) ?? selector);
}

/**
 * Returns the form in which a record leaves out a named server. A group or a device that is gone has no addresses, but a
 * server outlives its name. So a peer that lacks the name must know that it was a server's, and then allows nothing. A rule
 * shows this form only while the name is missing.
 */
export function markedServer(name: string): string {
  return `server:${name}`;
}

/** Returns the name in the result of {@link markedServer}, or `undefined` for any other selector. */
export function serverMarkedBy(selector: string): string | undefined {
  const name = /^server:(.+)$/.exec(selector)?.[1];
  return name !== undefined && isName(name) ? name : undefined;
}
