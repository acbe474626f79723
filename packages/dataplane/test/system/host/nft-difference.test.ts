import { execFileSync } from "node:child_process";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test as it } from "vitest";
import type { PlanService } from "../../../src/plan/contract/plan.ts";
import { desiredState } from "../../../src/plan/gateway/desired-state.ts";
import { nftTable } from "../../../src/plan/nftables/nft.ts";
import { nftDifference } from "../../../src/plan/nftables/nft-difference.ts";
import { CONFIG, hostInfoFor, onLan, plan, routed } from "../../unit/support/example.ts";

const rulesetFor = (...services: PlanService[]) => {
  const of = plan(services);
  // Without an inner namespace, one table holds both the host's chains and the inner chains.
  const { table } = desiredState(of, hostInfoFor(of), { ...CONFIG, hasInnerNamespace: false }).host;
  return table?.() ?? { sets: [], chains: [{ name: "none", rules: [] }] };
};
const rulesets = {
  empty: rulesetFor(),
  entry: rulesetFor(routed("entry")),
  "entry with an interface": rulesetFor(onLan("entry"), routed("entry")),
  exit: rulesetFor(routed("exit")),
  "transparent exit": rulesetFor(onLan("exit")),
};
type Name = keyof typeof rulesets;
const names = Object.keys(rulesets) as Name[];

/** Returns the kernel's ruleset after loading these texts in order. Chains and sets are sorted by name. */
function kernelAfter(...texts: string[]): string[] {
  const load = "for text; do printf '%s\\n' \"$text\" | nft -f - || exit 1; done; nft -s list table inet arctic";
  const listing = execFileSync("unshare", ["--net", "sh", "-c", load, "sh", ...texts], { encoding: "utf8" });
  return listing
    .replace(/^.*\n|\}\n$/g, "")
    .split("\n\n")
    .map((part) => part.trim())
    .sort();
}

describeUnlessMissing(await missingForWorld(), "a table that was changed equals one that was written at once", () => {
  it.each(names)("%s", (to) => {
    const expected = kernelAfter(nftTable(rulesets[to]));
    for (const from of names) {
      const difference = nftDifference(rulesets[from], rulesets[to]);
      expect(kernelAfter(nftTable(rulesets[from]), difference), `from ${from}`).toEqual(expected);
    }
  });
});
