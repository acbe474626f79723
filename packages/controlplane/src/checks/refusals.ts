/** Validates the state that a change set would produce. Dry runs, real runs and compose files share this code. Pure. */

import type { Rule } from "@arctic/core/access";
import { Access, lanNameOf, overlaps } from "@arctic/core/access";
import { parseCidr } from "@arctic/core/cidr";
import { delegatedGroups, selectorsOf } from "@arctic/core/internal";
import { forbiddenKindOf } from "@arctic/dataplane/internal/addresses";
import { deviceRefusals } from "../resources/device.ts";
import {
  type Draft,
  delegationAfter,
  type EditRefusal,
  itemsAfter,
  lansAmong,
  networksToEnforce,
} from "../resources/draft.ts";
import { escapeRefusals } from "../resources/exceptions.ts";
import { networkRefusals } from "../resources/network.ts";
import { ruleRefusals } from "../resources/rule.ts";
import { delegationRefusals } from "./delegation-refusals.ts";
import { nameRefusals } from "./name-refusals.ts";
import { oneGatewayRefusals } from "./one-gateway.ts";

/** Yields the mistakes of the edits. Only edits are blamed: a conflict between two other items blocks nothing. */
export function* refusalsIn(draft: Draft): Generator<EditRefusal> {
  const servers = itemsAfter(draft.present.servers, draft.servers);
  const access = new Access(
    networksToEnforce(draft),
    [],
    servers,
    delegatedGroups(delegationAfter(draft)),
    [],
    draft.present.access.hosts,
  );
  yield* delegationRefusals(draft);
  yield* networkRefusals(draft, access);
  yield* rangeRefusals(draft);
  yield* deviceRefusals(draft, access);
  yield* nameRefusals(draft, access);
  yield* ruleRefusals(draft, access);
  yield* oneGatewayRefusals(draft, access);
  yield* renameRefusals(draft);
  yield* escapeRefusals(draft);
}

/** A rename must not give a device or a network the access of a rule that has the new name already. */
function* renameRefusals({ present, networks, devices, rules }: Draft): Generator<EditRefusal> {
  for (const edit of [...networks, ...devices]) {
    const name = edit.after?.name;
    if (edit.before === undefined || name === undefined || name === edit.before.name) continue;
    // A name that is in use can only be taken by a set that also changes its holder, and so says where its access goes.
    if (present.access.select(name).networks.length > 0) continue;
    const hasName = (rule: Rule) => selectorsOf(rule).some((one) => one === name || one === lanNameOf(name));
    const naming = new Set(present.rules.filter(hasName).map((rule) => rule.name));
    const foreign = itemsAfter(present.rules, rules).find((rule) => naming.has(rule.name) && hasName(rule));
    if (foreign === undefined) continue;
    const message = `the rule ${foreign.name} refers to the name ${name} already: choose another name, or first change that rule`;
    yield { edit, code: "CONFLICT", message };
  }
}

function* rangeRefusals(draft: Draft): Generator<EditRefusal> {
  const { range: edit } = draft;
  const range = parseCidr(edit?.after ?? "");
  if (edit === undefined || range === undefined) return;
  const other = lansAmong(networksToEnforce(draft)).find(({ addresses }) => overlaps(addresses, range));
  if (range.prefix < 8 || range.prefix > 30)
    yield { edit, code: "INVALID_CIDR", message: `${edit.after} needs a prefix length from 8 to 30` };
  else if (other !== undefined)
    yield { edit, code: "CONFLICT", message: `${edit.after} overlaps the network ${other.name}: choose another range` };
}

/** Returns why no exit would carry traffic to the CIDR, or undefined if exits carry it. */
export function forbiddenRangeText(text: string | undefined): string | undefined {
  const { family = 4, network: value = 0n, prefix = 0 } = parseCidr(text ?? "") ?? {};
  const kind = prefix === 0 ? undefined : forbiddenKindOf({ family, value });
  return kind && `no exit carries traffic to ${text}, because its first address is ${kind}`;
}
