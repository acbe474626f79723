import { faultText } from "@arctic/core/faults";
import { expect, test } from "vitest";
import { parseAddress } from "../../../src/base/addresses/cidr.ts";
import { ExitWatch } from "../../../src/pegasus/paths/exit-watch.ts";
import type { ExitReport } from "../../../src/plan/contract/exit-report.ts";
import type { RoutedService } from "../../../src/plan/contract/match.ts";
import { desiredState } from "../../../src/plan/gateway/desired-state.ts";
import { createMatcher } from "../../support/routes.ts";
import { CONFIG, hostInfoFor, LINKS, link, plan, service } from "../support/example.ts";

const to = (
  serviceId: string,
  priority: number,
  more: Partial<RoutedService> = {},
  weight?: number,
): RoutedService => ({
  serviceId,
  routes: [{ route_id: 1, priority, dest_cidr: "10.1.0.0/16", ...(weight === undefined ? {} : { weight }) }],
  ...more,
});

const address = (text: string) => {
  const parsed = parseAddress(text);
  if (parsed === undefined) throw new Error(text);
  return parsed;
};

const orderFor = (services: readonly RoutedService[], client = "10.0.0.1"): string[] =>
  createMatcher(services)({ source: address(client), destination: address("10.1.2.3") }).map(
    (match) => match.service.serviceId,
  );

test("of several exits for the same networks, a usable one goes first, then the priority and the round trip decide", () => {
  expect(orderFor([to("a", 1), to("b", 2), to("c", 2, { roundTripMs: 5 })])).toEqual(["b", "c", "a"]);
  expect(orderFor([to("a", 1), to("b", 2, { isOut: true }), to("c", 0)])).toEqual(["a", "c", "b"]);
  expect(orderFor([to("a", 1, { roundTripMs: 80 }), to("b", 1, { roundTripMs: 9 })])).toEqual(["b", "a"]);
  // A wider route is not an alternative, because it may lead to different hosts.
  const wide = { serviceId: "d", routes: [{ route_id: 1, priority: 9, dest_cidr: "10.0.0.0/8" }] };
  expect(orderFor([to("a", 1, { isOut: true }), wide])).toEqual(["a"]);
});

test("exits share clients by weight, and a client keeps its exit while others come and go", () => {
  const clients = Array.from({ length: 250 }, (_, at) => `10.0.0.${at}`);
  const firstOf = (isOut: boolean) => {
    const services = [to("a", 1, {}, 20), to("b", 1, { isOut }, 60), to("c", 1, {}, 20), to("d", 1), to("e", 0, {}, 9)];
    return clients.map((client) => orderFor(services, client)[0]);
  };
  const all = firstOf(false);
  const part = (id: string) => all.filter((one) => one === id).length / clients.length;
  expect([part("a"), part("b"), part("c")].map((one) => Math.round(one * 5))).toEqual([1, 3, 1]);
  const without = firstOf(true);
  expect(new Set(without)).toEqual(new Set(["a", "c"]));
  for (const [at, before] of all.entries()) if (before !== "b") expect(without[at]).toBe(before);
});

test("an exit that stops answering counts as down at once, and is used again when it has answered steadily", () => {
  let now = 0;
  let receivedAt = 0;
  let pings = 0;
  const reports: ExitReport[] = [];
  const watch = new ExitWatch({
    nowMs: () => now,
    sessionWith: () => session,
    onReports: ([report]) => void (report && reports.push(report)),
  });
  const session = {
    get receivedAt() {
      return receivedAt;
    },
    roundTripMs: 20,
    lostServiceIds: [],
    mux: {
      ping: () => {
        pings += 1;
      },
    },
  };
  watch.watch(new Set(["peer"]));
  watch.stop();
  const pass = (ms: number, isAnswering: boolean) => {
    for (const until = now + ms; now < until;) {
      now += 100;
      if (isAnswering) receivedAt = now;
      watch.tick();
    }
  };
  pass(5000, true);
  expect(reports).toEqual([{ peerId: "peer", isAnswering: true, roundTripMs: 20, lostServiceIds: [] }]);
  expect(pings).toBeGreaterThan(10);
  pass(600, false);
  expect(reports).toHaveLength(1);
  pass(200, false);
  expect(reports[1]).toMatchObject({ isAnswering: false });
  pass(2000, true);
  expect(reports).toHaveLength(2);
  pass(1500, true);
  expect(reports[2]).toMatchObject({ isAnswering: true });
  // The delay was in this process, not at the exit.
  now += 3000;
  watch.tick();
  expect(reports).toHaveLength(3);
});

test("an exit without a carrier into a service's network reports it", () => {
  const exits = plan([service("svc_1", "exit", { routes: [{ route_id: 1, priority: 0, dest_cidr: "10.71.3.0/24" }] })]);
  const lostBy = (...links: ReturnType<typeof link>[]) =>
    desiredState(exits, hostInfoFor(exits, { links: [...LINKS, ...links] }), CONFIG).faults.filter(
      ({ part }) => part === "exit",
    );
  expect(lostBy()).toEqual([]);
  expect(lostBy(link("lan1", ["10.71.3.1/24"]))).toEqual([]);
  expect(lostBy(link("lan1", ["10.71.3.1/24"], { hasCarrier: false })).map(faultText)).toEqual([
    expect.stringContaining("lan1, the interface to its network, has no carrier"),
  ]);
  expect(lostBy(link("lan1", ["10.71.3.1/24"], { hasCarrier: false }), link("lan2", ["10.71.3.4/24"]))).toEqual([]);
});
