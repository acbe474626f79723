import { expect, test } from "vitest";
import { canaryIn } from "../../../src/resolver/configuration.ts";
import { faultsFrom, questionsFor } from "../../../src/resolver/health.ts";

test("a DNS server on the gateway must forward each alias, too", () => {
  const aliases = ["wiki.example.org", "*.apps.example.org"].map((name) => ({ name, addresses: ["10.0.0.7"] }));
  const served = { domain: "arctic.internal", records: [], forwards: [], aliases };
  const site = {
    forwarding: { served, checks: [], reverseChecks: [], faults: [] },
    served: [],
    taken: ["10.0.0.1"],
    upstreams: [],
    loopingUpstream: undefined,
    isMetered: false,
  };
  const faults = faultsFrom(
    questionsFor(site, () => undefined),
    ({ canary }) => (canary === canaryIn("apps.example.org") ? "answers" : "forwards"),
  );
  expect(faults).toMatchObject([{ code: "resolver_port_taken", facts: { domains: "apps.example.org" } }]);
});
