/** Moves the rules that open a replaced gateway to its heir. A rule follows a host, and not the host's name. */
import type { Client, PeerId, PolicyChange } from "@arctic/client";
import { dnsNameOf } from "@arctic/controlplane";
import { gatewaySelector, withNames } from "@arctic/core/access";
import { fieldsOf, POLICY_FIELDS, selectorOfFormer, selectorOfPeer } from "@arctic/core/internal";
import { say } from "../view/output.ts";
import { unlessForbidden } from "./observe.ts";

/** Call it when the heir has the old gateway's name. It can be repeated. */
export async function moveRulesToHeir(client: Client, oldId: PeerId, name: string): Promise<void> {
  const label = dnsNameOf(name);
  const former = [selectorOfPeer(oldId), selectorOfFormer(label)];
  const names = new Map(former.map((selector) => [selector, gatewaySelector(label)]));
  const rules = ((await unlessForbidden(client.allRules())) ?? []).filter(({ to }) => to.some((one) => names.has(one)));
  if (rules.length === 0) return;
  const changes = rules.map(
    (rule): PolicyChange => ({
      type: "rule",
      name: rule.name,
      value: fieldsOf(POLICY_FIELDS.rule, withNames(rule, names)),
      if_match: rule.etag,
    }),
  );
  await client.applyChanges(changes);
  for (const rule of rules) say(`The rule ${rule.name} now opens the new ${label}.`);
}
