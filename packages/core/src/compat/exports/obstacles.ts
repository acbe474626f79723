/** The form in which 0.4 exported the faults of a rule. */
import type { Access } from "../../access/access.ts";
import type { Gateways } from "../../access/gateways.ts";
import { faultsOfRule } from "../../access/obstacles.ts";
import type { Rule } from "../../access/values.ts";
import { faultText } from "../../faults/fault.ts";

/** @deprecated Use `Fault` from `@arctic/core/faults`. */
export interface Obstacle {
  readonly code: "matches_nothing" | "network_unusable" | "target_hidden" | "keeps_proxy" | "ipv6_bypass";
  /** A sentence for a person, in which "it" is the rule. */
  readonly text: string;
  /** The network that no gateway carries. */
  readonly network?: string;
}

/** @deprecated Use {@link faultsOfRule}. */
export function findObstacles(given: Rule, access: Access, gateways: Gateways): Obstacle[] {
  return faultsOfRule(given, access, gateways).map((found) => {
    const code = found.code.slice("rule_".length) as Obstacle["code"];
    const { network } = found.facts;
    return { code, text: faultText(found), ...(network !== undefined && { network }) };
  });
}
