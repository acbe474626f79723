/** Compares the planner with a model that tries every connection. */
import type { PeerId } from "@arctic/core";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { apply, changesOf, diff, effects, type State, subjectsIn, titleOf } from "../../src/index.ts";
import { stepsOfChanges } from "../../src/plan/change-steps.ts";

const SITES = ["hq", "lyon", "oslo"];
const GROUPS = ["east", "west"];
const PORTS = ["tcp/22", "tcp/80", "udp/53"];

const site = fc.record({ groups: fc.subarray(GROUPS), gateway: fc.constantFrom("a", "b", "c") });
const side = fc.subarray([...SITES, ...GROUPS, "all"], { minLength: 1, maxLength: 2 });
const rule = fc.record({ from: side, to: side, ports: fc.subarray(PORTS, { minLength: 1 }) });
const policy = fc
  .record({ sites: fc.array(site, { minLength: 2, maxLength: 3 }), rules: fc.array(rule, { maxLength: 3 }) })
  .map(({ sites, rules }) => ({
    networks: sites.map(({ groups, gateway }, at) => ({
      name: SITES[at] as string,
      cidr: `10.${at}.0.0/24`,
      peer_ids: [gateway as PeerId],
      groups,
      masquerade: false,
    })),
    rules: rules.map((one, at) => ({ ...one, name: `rule-${at}` })),
  }));
type Lists = typeof policy extends fc.Arbitrary<infer T> ? T : never;

/** The second policy often has the rules of the first. */
const change = fc
  .tuple(policy, policy, fc.boolean())
  .map(([before, after, keepsRules]) => ({ before, after: keepsRules ? { ...after, rules: before.rules } : after }));

function connectionsIn({ networks, rules }: Lists): string[] {
  const selected = (names: string[]) =>
    networks.filter(({ name, groups }) => [name, ...groups, "all"].some((one) => names.includes(one)));
  const found = new Set<string>();
  for (const { from, to, ports } of rules)
    for (const client of selected(from))
      for (const server of selected(to).filter(({ peer_ids }) => peer_ids[0] !== client.peer_ids[0]))
        for (const port of ports)
          found.add(`${client.name} (${client.cidr}) → ${server.name} (${server.cidr}): ${port}`);
  return [...found].sort();
}

/** The pairs of networks that both policies have, and that share a gateway only in the first. */
function unfilteredOnlyIn(own: Lists, other: Lists): string[] {
  const gatewayIn = (lists: Lists, name: string) => lists.networks.find((one) => one.name === name)?.peer_ids[0];
  const kept = own.networks.filter(({ name }) => gatewayIn(other, name) !== undefined);
  return kept.flatMap((client) =>
    kept
      .filter(({ name }) => gatewayIn(own, name) === gatewayIn(own, client.name))
      .filter(({ name }) => gatewayIn(other, name) !== gatewayIn(other, client.name))
      .map((server) => `${client.name} (${client.cidr}) → ${server.name} (${server.cidr}): unfiltered`),
  );
}

const stateFrom = (lists: Lists): State => ({ subjects: subjectsIn(lists) });
const contentOf = ({ subjects }: State) => Object.fromEntries(subjects.map((one) => [titleOf(one), one.settings]));

test("the change set of a difference leads to the wanted state", async () => {
  const property = fc.property(change, ({ before, after }) => {
    const present = stateFrom(before);
    const steps = stepsOfChanges(present, changesOf(diff(present, stateFrom(after))));
    expect(contentOf(apply(present, steps))).toEqual(contentOf(stateFrom(after)));
  });
  await fc.assert(property, { seed: 1, numRuns: 300 });
});

test("the effects list exactly the connections that open and close", async () => {
  const byPort = (lines: readonly string[]) =>
    lines.flatMap((line) => {
      const [ends, ports = ""] = line.split(": ");
      if (ports === "all ports, unfiltered within one gateway") return `${ends}: unfiltered`;
      return ports.split(",").map((port) => `${ends}: ${port}`);
    });
  const property = fc.property(change, ({ before, after }) => {
    const { opens, closes } = effects(stateFrom(before), stateFrom(after), { now: 0 });
    const was = connectionsIn(before);
    const is = connectionsIn(after);
    expect(byPort(opens).sort()).toEqual(
      [...is.filter((one) => !was.includes(one)), ...unfilteredOnlyIn(after, before)].sort(),
    );
    expect(byPort(closes).sort()).toEqual(
      [...was.filter((one) => !is.includes(one)), ...unfilteredOnlyIn(before, after)].sort(),
    );
  });
  await fc.assert(property, { seed: 1, numRuns: 500 });
});
