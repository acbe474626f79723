import { expect, test } from "vitest";
import type { Runner } from "../../../src/base/linux/runner.ts";
import { AddressOwners } from "../../../src/kernel/reconcile/address-owners.ts";
import { desiredState } from "../../../src/plan/gateway/desired-state.ts";
import { CONFIG, hostInfoFor, onLan, plan } from "../support/example.ts";

test.each([
  [3_000, 0],
  [120_000, 1],
])("a service's address that returns after %i ms is probed %i times", async (awayMs, expected) => {
  let probes = 0;
  const run: Runner["run"] = async () => {
    probes += 1;
    return { code: 0, stdout: "", stderr: "" };
  };
  const owners = new AddressOwners({ run } as Runner);
  const of = plan([onLan("entry")]);
  const withLan = hostInfoFor(of);
  const withoutLan = hostInfoFor(of, { links: [] });
  const up = desiredState(of, withLan, CONFIG).host;
  const down = desiredState(of, withoutLan, CONFIG).host;
  await owners.find(up, undefined, withLan, 0);
  expect(probes).toBe(1);
  await owners.find(down, up, withoutLan, 1_000_000);
  await owners.find(up, down, withLan, 1_000_000 + awayMs);
  expect(probes - 1).toBe(expected);
});
