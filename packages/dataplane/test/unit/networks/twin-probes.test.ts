import { expect, test } from "vitest";
import { PROBE_EVERY_MS } from "../../../src/base/timing/twins.ts";
import { TwinProbes } from "../../../src/kernel/twins/twin-probes.ts";
import { cidr, link, routesOf } from "../support/example.ts";

const FIRST = "10.1.0.2";
const SECOND = "10.1.0.3";
const SERVER = "10.1.0.10";
const PRINTER = "10.1.0.11";

/** A gateway and its kernel's neighbour table. The twin learns of this gateway's probes one round later. */
function gateway(own: string, twin: string, known: readonly string[]) {
  const links = [link("lan0", [`${own}/24`])];
  const probes = new TwinProbes();
  const stateByAddress = new Map(known.map((address) => [address, "STALE"]));
  const real = cidr("10.1.0.0/24");
  const round = (reaches: (from: string, to: string) => boolean) => {
    const rows = [...stateByAddress].map(([address, state]) => ({ address, state, link: "lan0" }));
    for (const { address } of probes.round(
      [{ real, seen: real, twins: [twin] }],
      { links, routes: routesOf(links) },
      rows,
    )) {
      stateByAddress.set(address, reaches(own, address) ? "REACHABLE" : "FAILED");
    }
  };
  return { probes, round };
}

function site(knownToFirst = [SERVER, PRINTER], knownToSecond: string[] = []) {
  const first = gateway(FIRST, SECOND, knownToFirst);
  const second = gateway(SECOND, FIRST, knownToSecond);
  /** Returns the gateways that yielded at any time, and the gateways that are yielding at the end. */
  return (seconds: number, reaches: (from: string, to: string) => boolean) => {
    const ever = new Set<string>();
    const yielded = () =>
      Object.entries({ first, second }).flatMap(([name, one]) => (one.probes.yielded.size > 0 ? name : []));
    for (let ms = 0; ms < seconds * 1000; ms += PROBE_EVERY_MS) {
      const reports = [first.probes.probed, second.probes.probed] as const;
      for (const one of [first, second]) one.round(reaches);
      [second.probes.twins, first.probes.twins] = [[reports[0]], [reports[1]]];
      for (const name of yielded()) ever.add(name);
    }
    return { ever: [...ever], now: yielded() };
  };
}

const cutOff = (from: string, to: string) => from !== FIRST && to !== FIRST;

test.each([
  ["its port passes nothing", cutOff],
  ["it reaches only its twin", (from: string, to: string) => from !== FIRST || to === SECOND],
])("a gateway gives way within 12 seconds if %s, and returns with its LAN", (_, reaches) => {
  const pass = site();
  expect(pass(20, () => true).ever).toEqual([]);
  expect(pass(12, reaches)).toEqual({ ever: ["first"], now: ["first"] });
  expect(pass(60, reaches).now).toEqual(["first"]);
  expect(pass(6, () => true).now).toEqual([]);
});

test("a gateway that never reached its LAN gives way to the twin that knows a machine", () => {
  expect(site([], [SERVER])(12, cutOff).now).toEqual(["first"]);
});

test.each([
  ["all machines are switched off", (_: string, to: string) => to === FIRST || to === SECOND],
  ["the switch has failed", () => false],
  ["each gateway reaches one machine", (from: string, to: string) => to === (from === FIRST ? SERVER : PRINTER)],
])("no gateway stays away if %s", (_, reaches) => {
  const pass = site();
  pass(20, () => true);
  expect(pass(60, reaches).now).toEqual([]);
});

test("no gateway gives way even briefly while the machines go off", () => {
  const pass = site();
  pass(20, () => true);
  expect(pass(60, (_, to) => to === FIRST || to === SECOND).ever).toEqual([]);
});
