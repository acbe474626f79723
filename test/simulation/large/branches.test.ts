import { expect, test } from "vitest";
import { runBranches } from "./branches.ts";

const HOURS = 1.5;

// The seed decides the number of hubs. `npm run simulate -- --scenario branches --peers 501 --seeds 3` runs whole days.
test.each([
  { seed: 1, hosts: 6 },
  { seed: 2, hosts: 36 },
  { seed: 4, hosts: 70 },
])("$hosts hosts, most of them behind NAT, report the truth about each other (seed $seed)", ({ seed, hosts }) => {
  expect(runBranches(seed, hosts, HOURS).violations).toEqual([]);
});
