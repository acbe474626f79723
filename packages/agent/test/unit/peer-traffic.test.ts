import { expect, test } from "vitest";
import { PeerTrafficMeter } from "../../src/gateway/network/peer-traffic.ts";

type Role = "entry" | "exit";
type Counters = Record<string, readonly [role: Role, tcpFromClients: number, udpToClients: number]>;

/**
 * Observes the counters of the services to one peer once a second, and returns the traffic after the last observation.
 */
function trafficAfter(observations: readonly Counters[], laterMs = 0) {
  const meter = new PeerTrafficMeter();
  for (const [second, counters] of observations.entries()) {
    const services = Object.keys(counters).map((service_id) => ({ service_id, peer_id: "far" }));
    const observed = Object.entries(counters).map(([id, [role, bytes_in, bytes_out]]) => {
      const pegasus = { flows_open: 1, flows_total: 1, bytes_in, bytes_out: 0 };
      return [id, { role, pegasus, tempest: { packets_in: 0, bytes_in: 0, packets_out: 0, bytes_out } }] as const;
    });
    meter.update(services, new Map(observed), second * 1000);
  }
  return meter.of("far", (observations.length - 1) * 1000 + laterMs);
}

test("counts both directions and both protocols, whichever end opens the connections", () => {
  const growing = (role: Role) => trafficAfter([{ a: [role, 500, 0] }, { a: [role, 1500, 10] }]);
  expect(growing("entry")).toMatchObject({ bytes_sent: 1500, rate_sent_bps: 8000, rate_received_bps: 80 });
  expect(growing("exit")).toMatchObject({ bytes_received: 1500, rate_received_bps: 8000, rate_sent_bps: 80 });
});

test("a service that is deleted or reset does not hide the traffic of another", () => {
  const before: Counters = { a: ["exit", 0, 0], deleted: ["exit", 9e9, 0], reset: ["exit", 9e9, 0] };
  const after: Counters = { a: ["exit", 1000, 0], reset: ["exit", 0, 0] };
  expect(trafficAfter([before, after])).toMatchObject({ rate_received_bps: 8000, flows_open: 2 });
});

test("the rate is zero after the traffic has ended, or if the data plane no longer answers", () => {
  const start: Counters = { a: ["entry", 0, 0] };
  const end: Counters = { a: ["entry", 1000, 0] };
  expect(trafficAfter([start, ...Array(7).fill(end)])).toMatchObject({ bytes_sent: 1000, rate_sent_bps: 0 });
  expect(trafficAfter([start, end], 120_000).rate_sent_bps).toBe(0);
});
