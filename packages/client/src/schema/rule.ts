/** Rules in the API: the request, the value that an operator signs for it, the reply and the routes. */

import { MOST, readPortList, readSelector } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS, serverMarkedBy } from "@arctic/core/internal";
import { foldedWord, momentReader, type Reading } from "@arctic/core/readers";
import * as z from "zod";
import { instant, nextCursor, pageQuery, readBy, yesOrNo } from "./common/fields.ts";
import type { Operation } from "./common/operation.ts";
import {
  changed,
  named,
  policyDescription,
  read,
  type SchemasFor,
  unique,
  withoutReply,
  write,
} from "./common/policy.ts";

const selectors = z.array(readBy(readSelector, z.string())).min(1).max(MOST.selectors);

/** Also accepts the form in which a reply shows a server that is missing, so that the agent can explain it. */
function readException(given: unknown): Reading<string> {
  return typeof given === "string" && serverMarkedBy(given) ? { ok: true, value: given } : readSelector(given);
}

function readRuleExpiry(given: unknown): Reading<string> {
  return foldedWord(given) === "never" ? { ok: true, value: "never" } : momentReader("expiry", {})(given);
}

export const ruleInputSchema = z.strictObject({
  /** Networks, groups, named servers, CIDRs inside networks, or `all`. */
  from: selectors,
  to: selectors,
  /**
   * The networks, groups, devices, named servers and CIDRs to leave out of both `from` and `to`. Default: unchanged. An
   * empty list removes the exceptions.
   */
  except: z.array(readBy(readException, z.string())).max(MOST.selectors).optional(),
  /** Such as `tcp/80,443`, `udp/5000-5100`, `https` or `ping`. Absent or `all`: every protocol. Required if the rule has ports. */
  ports: readBy(readPortList, z.array(z.string()).min(1).max(MOST.ports).optional()).optional(),
  /** If false, the rule's TCP traffic bypasses the proxy and crosses the tunnel unchanged. Default: true. */
  proxy: yesOrNo.optional(),
  /**
   * Whether a single address or a named server in `to` reaches the gateway that has this address. Default: true if the
   * request adds such an address, and otherwise unchanged. `NAME.gateway` in `to` does not need the field.
   */
  opens_gateways: yesOrNo.optional(),
  /**
   * A time with its offset, a date (meaning the end of that day in UTC), or `never`. A request that replaces a rule with
   * an expiry must have this field.
   */
  expires_at: readBy(readRuleExpiry, z.union([z.iso.datetime(), z.literal("never")])).optional(),
  description: policyDescription,
} satisfies SchemasFor<typeof POLICY_FIELDS.rule>);
export type RuleInput = z.infer<typeof ruleInputSchema>;

/** Returns the rule that a request describes, without its name and without `proxy`, which has a record of its own. */
export function valueOfRule(input: RuleInput) {
  const {
    from,
    to,
    except = [],
    ports,
    proxy: _,
    opens_gateways,
    expires_at = "never",
    ...rest
  } = fieldsOf(POLICY_FIELDS.rule, input);
  const expiry = expires_at === "never" ? {} : { expires_at: new Date(expires_at).toISOString() };
  return {
    ...rest,
    from: unique(from),
    to: unique(to),
    ...(except.length > 0 && { except: unique(except) }),
    ports: ports && unique(ports),
    ...expiry,
    ...(opens_gateways && { opens_gateways }),
  };
}

const ruleSchema = z.object({
  name: z.string(),
  from: z.array(z.string()),
  to: z.array(z.string()),
  except: z.array(z.string()).optional(),
  ports: z.array(z.string()).optional(),
  /** Present, and false, if the rule's TCP traffic bypasses the proxy and crosses the tunnel unchanged. */
  proxy: z.boolean().optional(),
  /** Present, and true, if the single addresses in `to` reach the gateways that have them. */
  opens_gateways: z.boolean().optional(),
  expires_at: instant.optional(),
  /** Present if the rule has an expiry. An expired rule allows nothing. */
  is_expired: z.boolean().optional(),
  description: z.string().optional(),
  ...changed,
} satisfies SchemasFor<typeof POLICY_FIELDS.rule> & z.ZodRawShape);
export type Rule = z.infer<typeof ruleSchema>;

/**
 * The body of a `putRule` that leaves the rule as it is.
 * @example
 * ```ts
 * const value = { ...inputOfRule(rule), ports: ["tcp/443"] };
 * await client.applyChanges([{ type: "rule", name: rule.name, value }]);
 * ```
 */
export function inputOfRule(rule: Rule): RuleInput {
  return fieldsOf(POLICY_FIELDS.rule, rule);
}

/** A part of `accessOperations`. */
export const ruleOperations = {
  listRules: {
    ...read,
    path: "/v1/access/rules",
    license: "exempt",
    summary: "All access rules of the cluster",
    query: z.strictObject(pageQuery),
    reply: z.object({ rules: z.array(ruleSchema), next_cursor: nextCursor }),
  },
  putRule: {
    ...write,
    ...named,
    method: "PUT",
    path: "/v1/access/rules/{name}",
    summary: "Allows connections between networks, or replaces the rule with that name",
    body: ruleInputSchema,
    reply: ruleSchema,
  },
  deleteRule: {
    ...write,
    ...named,
    ...withoutReply,
    method: "DELETE",
    path: "/v1/access/rules/{name}",
    license: "exempt",
    summary: "Deletes a rule, and ends the connections that only it allowed",
  },
} as const satisfies Record<string, Operation>;
