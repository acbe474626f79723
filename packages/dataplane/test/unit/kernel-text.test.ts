import { describe, expect, test } from "vitest";
import { argumentsOf, changesBetween } from "../../src/kernel/reconcile/changes.ts";
import { NOTHING_OBSERVED, type ObservedKernel } from "../../src/kernel/reconcile/observed.ts";
import type { PlanService } from "../../src/plan/contract/plan.ts";
import { desiredFromPlan } from "../../src/plan/desired/desired-from-plan.ts";
import { desiredState } from "../../src/plan/gateway/desired-state.ts";
import { nftTable, nftTransaction, tableParts } from "../../src/plan/nftables/nft.ts";
import { CONFIG, hostInfoFor, LINKS, link, onLan, plan, routed } from "./support/example.ts";
import { changesText, commandsText, tablesText } from "./support/kernel-text.ts";

const NOTHING: ObservedKernel = { ...NOTHING_OBSERVED, links: LINKS };

const desiredFor = (...services: PlanService[]) => {
  const of = plan(services);
  return desiredFromPlan(of, hostInfoFor(of), CONFIG);
};

const stateFor = (...services: PlanService[]) => {
  const of = plan(services);
  return desiredState(of, hostInfoFor(of), CONFIG);
};

describe.each(["entry", "exit"] as const)("a host that is the %s of two services", (role) => {
  const state = stateFor(routed(role), onLan(role));

  test("gets these nftables tables", async () => {
    await expect(tablesText(state)).toMatchFileSnapshot(`golden/${role}.nft`);
  });

  test("gets these links, addresses, routes, rules and settings", async () => {
    await expect(commandsText(state, LINKS)).toMatchFileSnapshot(`golden/${role}.ip`);
  });
});

test("an existing table is replaced in one transaction, and its counters continue", () => {
  const desired = desiredFor(routed("entry"));
  const counts = new Map([
    ["original 65554", { packets: 5, bytes: 500 }],
    ["reply 131090", { packets: 6, bytes: 600 }],
  ]);
  const observed = { chains: ["capture"], sets: ["counted"], maps: ["limited"], counters: ["theirs"] };
  const transaction = nftTransaction(tableParts(desired.ruleset, counts), observed);
  expect(transaction.split("\n").slice(0, 8)).toEqual([
    "add table inet arctic",
    "flush table inet arctic",
    "delete map inet arctic limited",
    "delete set inet arctic counted",
    "delete chain inet arctic capture",
    "delete counter inet arctic theirs",
    "table inet arctic {",
    "  set counted { type ct_dir . mark; counter; elements = { original . 0x00010012 counter packets 5 bytes 500, reply . 0x00010012 }; }",
  ]);
});

test("a host without services gets no links, routes or rules, and existing ones of the data plane are deleted", () => {
  const desired = stateFor().host;
  const ours = link("arx-WEVGEMMVRZ", [], { kind: "vxlan", isOurs: true, alias: "arctic:peer" });
  const changes = changesBetween(desired, {
    ...NOTHING,
    links: [...LINKS, ours],
    routes: [
      {
        family: 4,
        table: "61001",
        type: "unicast",
        destination: "default",
        link: "arx-WEVGEMMVRZ",
        gateway: "169.254.77.1",
        metric: 0,
      },
      {
        family: 6,
        table: "61001",
        type: "unreachable",
        destination: "default",
        link: "lo",
        gateway: undefined,
        metric: 4_000_000,
      },
    ],
    rules: [{ family: 4, priority: 1010, action: "lookup 61001", mark: 0x10, mask: 0xfff0 }],
  });
  expect(changesText(changes).trim().split("\n")).toEqual([
    "ip link delete dev arx-WEVGEMMVRZ",
    "ip -4 rule delete fwmark 0x10/0xfff0 lookup 61001 priority 1010 protocol 97",
    "ip -6 route delete unreachable default metric 4000000 table 61001 proto 97",
  ]);
});

test("without a tunnel to the peer, nftables refuses everything except TCP", () => {
  const of = plan([routed("entry")]);
  const desired = desiredFromPlan(of, hostInfoFor(of, { missingWireguard: "no_wireguard" }), CONFIG);
  expect(desired.ruleset.marksWithoutTunnel).toEqual([0x00010012]);
  expect(desired.tunnel).toBeUndefined();
  expect(desired.faults).toMatchObject([
    {
      serviceId: of.services[0]?.service_id,
      part: "tunnel",
      code: "wireguard_failed",
      facts: { cause: "no_wireguard" },
    },
  ]);
});

test("packets of a refusing service are matched and get the mark for refusal", () => {
  const desired = desiredFor({ ...routed("entry"), refuse: "the license has expired" });
  expect(nftTable(tableParts(desired.ruleset))).toContain("10.71.1.0 . 10.71.3.0 : 0x0001001a");
  expect(desired.tunnel).toBeUndefined();
  expect(desired.links).toEqual([]);
});

test("the host owner's restrictions come before the lookup of the service", () => {
  const of = plan([routed("exit")]);
  const exitPolicy = {
    allowHost: [{ cidr: "10.71.3.1/32", protocol: "udp", port: 53 }],
    allow: ["10.71.0.0/16"],
    sources: ["10.71.1.0/24", "fd71:1::/64"],
  };
  const table = nftTable(tableParts(desiredFromPlan(of, hostInfoFor(of), { ...CONFIG, exitPolicy }).ruleset));
  expect(table).toContain(
    "    ip daddr 10.71.3.1/32 meta l4proto udp th dport 53 goto exit_lookup\n    goto exit_denied\n",
  );
  expect(table).toContain(
    "    ip daddr != { 10.71.0.0/16 } goto exit_denied\n    meta nfproto ipv6 goto exit_denied\n    goto exit_lookup\n",
  );
  expect(table).toContain(
    "    ip saddr != { 10.71.1.0/24 } goto exit_denied\n    ip6 saddr != { fd71:1::/64 } goto exit_denied\n",
  );
});

test("a link whose address changes gets its routes again, because the kernel deletes them with the last address", () => {
  const desired = stateFor(onLan("entry")).host;
  const made = desired.links.find((one) => one.kind === "macvlan");
  if (made?.kind !== "macvlan") throw new Error("the service has an interface");
  const held = link(made.name, ["10.71.1.99/24"], {
    kind: "macvlan",
    isOurs: true,
    alias: made.alias,
    mac: made.mac,
    lower: made.lower,
  });
  const route = {
    family: 4,
    table: "66001",
    type: "unicast",
    destination: "10.71.1.0/24",
    gateway: undefined,
    metric: 0,
  } as const;
  const { additions } = changesBetween(desired, {
    ...NOTHING,
    links: [...NOTHING.links, held],
    routes: [{ ...route, link: made.name }],
  });
  const lines = additions.map(argumentsOf).filter((line) => line.includes(made.name));
  expect(lines).toEqual([
    `address delete 10.71.1.99/24 dev ${made.name}`,
    `address add 10.71.1.50/24 dev ${made.name} metric 4000`,
    `-4 route replace 10.71.1.0/24 dev ${made.name} table 66001 proto 97`,
  ]);
});
