/** Plans a change set's delegation and blocks. */

import { DELEGATION_DEFAULTS } from "@arctic/client";
import { valueOfDelegation } from "@arctic/client/schema";
import { canonicalJson, type PeerId } from "@arctic/core";
import type { Delegation, Policy } from "@arctic/core/access";
import { faultText } from "@arctic/core/faults";
import { DELEGATION } from "@arctic/core/internal";
import { jsonFromBody } from "../base/json-body.ts";
import { Refusal } from "../base/refusal.ts";
import { type Draft, deviceRangeOf, type Edit } from "../resources/draft.ts";
import { checkConditions, etagOf } from "./conditions.ts";
import { gatewayFault } from "./devices.ts";
import type { Requested } from "./items.ts";
import { type ChangeScene, checkAddresses, type Planned } from "./planned.ts";
import { needsWrite } from "./statements.ts";

/** Returns the delegation without its author, as it was signed. */
export function termsOf({ delegation }: Policy): Delegation | undefined {
  if (delegation === undefined) return undefined;
  const { changed_at: _, changed_by: __, ...terms } = delegation;
  return terms;
}

export function etagOfDelegation(terms: Delegation): string {
  return etagOf(canonicalJson(jsonFromBody(terms)));
}

/** @param draft the set's other edits */
export function planDelegation(
  scene: ChangeScene,
  change: Requested<"delegation">,
  draft: Draft,
): Planned & Edit<Delegation> {
  const before = termsOf(scene.policy);
  checkConditions(change.conditions, before && etagOfDelegation(before), "the delegation");
  if (change.value === null) {
    if (before === undefined) throw new Refusal("NOT_FOUND", "there is no delegation, so nobody can sign in");
    return { change, before, facts: {} };
  }
  const range = change.value.range ?? before?.range ?? deviceRangeOf(draft);
  if (range === undefined)
    throw new Refusal(
      "CONFLICT",
      "networks overlap all usual ranges for devices: set one with arctic devices range CIDR",
    );
  checkAddresses(range);
  const { max_age_seconds = (before ?? DELEGATION_DEFAULTS).max_age_seconds } = change.value;
  const after = valueOfDelegation({ ...change.value, max_age_seconds }, range);
  for (const { peer_id } of after.gateways)
    if (before?.gateways.some((one) => one.peer_id === peer_id) !== true) checkNewGateway(scene, peer_id);
  return {
    change,
    before,
    after,
    facts: needsWrite(scene, DELEGATION, before, after) ? { range, max_age_seconds } : undefined,
  };
}

function checkNewGateway({ peer, joining }: ChangeScene, id: PeerId): void {
  if (joining.has(id)) return;
  const fault = gatewayFault(peer, id);
  if (fault !== undefined) throw new Refusal("CONFLICT", `people cannot sign in there: ${faultText(fault)}`);
}

/** A person may be blocked before the first sign-in, so the id need not be known. */
export function planBlocks({ policy }: ChangeScene, changes: readonly Requested<"block">[]): Planned[] {
  const byId = new Map(policy.blocks.map((block) => [block.name, block]));
  const seen = new Set<string>();
  return changes.map((change) => {
    const { name, value } = change;
    if (seen.has(name)) throw new Refusal("INVALID_REQUEST", `two changes are about the block of ${name}: remove one`);
    seen.add(name);
    const block = byId.get(name);
    if (value === null && block === undefined) throw new Refusal("NOT_FOUND", `the person ${name} is not blocked`);
    const before = block && { description: block.description };
    return { change, facts: value === null || needsWrite({ policy }, `block:${name}`, before, value) ? {} : undefined };
  });
}
