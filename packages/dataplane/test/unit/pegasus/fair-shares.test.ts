import { expect, test } from "vitest";
import { formatAddress, type IpAddress } from "../../../src/base/addresses/cidr.ts";
import { excessFaults } from "../../../src/monitoring/report/faults.ts";
import { FairShares, MAX_PENDING_ATTEMPTS } from "../../../src/pegasus/shares/fair-shares.ts";
import { hostFaultOf } from "../../../src/plan/contract/inspection.ts";

const DESCRIPTORS = 8000;
const MEMORY_BYTES = 64_000_000;
const anyRoom = () => Number.POSITIVE_INFINITY;
const client = (number: number): IpAddress => ({ family: 4, value: 0x0a000000n + BigInt(number) });

function worker() {
  const clock = { now: 0 };
  const diverted = new Set<string>();
  const shares = new FairShares({
    descriptors: DESCRIPTORS,
    memoryBytes: MEMORY_BYTES,
    divert: (address) => diverted.add(formatAddress(address)),
    now: () => clock.now,
  });
  /** Opens connections until the client is diverted or refused. Returns the number of connections. */
  const fill = (address: IpAddress, until: "diverted" | "refused", roomAtPeer: () => number = anyRoom): number => {
    let opened = 0;
    while (shares.admitsConnection(address, roomAtPeer)) {
      if (until === "diverted" && diverted.has(formatAddress(address))) break;
      shares.count(address, "descriptors", 1);
      opened += 1;
    }
    return opened;
  };
  /** The clients that are diverted a second later. */
  const renewed = (): string[] => {
    diverted.clear();
    shares.renew();
    return [...diverted];
  };
  return { shares, clock, diverted, fill, renewed };
}

test("a lone client is diverted at three quarters of the descriptors, and refused at seven eighths", () => {
  expect(worker().fill(client(1), "diverted")).toBe(6000);
  expect(worker().fill(client(1), "refused")).toBe(7000);
});

test("three clients that take all they can leave room for a fourth", () => {
  const { fill, shares, diverted } = worker();
  for (const number of [1, 2, 3]) fill(client(number), "refused");
  expect(shares.admitsConnection(client(4), anyRoom)).toBe(true);
  expect([...diverted]).toEqual(["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
});

test("many small clients get every descriptor, and not one more", () => {
  const { shares } = worker();
  const admitted = Array.from({ length: 2 * DESCRIPTORS }, (_, number) => client(number)).filter((address) => {
    const isAdmitted = shares.admitsAtExit(address, anyRoom);
    if (isAdmitted) shares.count(address, "descriptors", 1);
    return isAdmitted;
  });
  expect(admitted).toHaveLength(DESCRIPTORS);
});

test("the flows of one session are shared like the descriptors", () => {
  const { shares, fill } = worker();
  let asked = 0;
  expect(fill(client(1), "diverted", () => 400 - asked++)).toBe(300);
  expect(shares.admitsConnection(client(2), () => 100)).toBe(true);
});

test("a diversion is renewed until the client is within its share again", () => {
  const { shares, fill, renewed } = worker();
  fill(client(1), "diverted");
  expect(renewed()).toEqual(["10.0.0.1"]);
  shares.count(client(1), "descriptors", -1);
  expect(renewed()).toEqual([]);
});

test("a client's pending attempts leave room for its neighbour's", () => {
  const { shares, diverted } = worker();
  let pending = 0;
  for (; shares.admitsAttempt(client(1), anyRoom); pending += 1) shares.count(client(1), "attempts", 1);
  expect(pending).toBe((MAX_PENDING_ATTEMPTS * 7) / 8);
  expect(shares.admitsAttempt(client(2), anyRoom)).toBe(true);
  expect([...diverted]).toEqual(["10.0.0.1"]);
});

test("a client that an exit refuses is diverted for a minute, or until it closes a connection", () => {
  const { shares, clock, renewed } = worker();
  for (const number of [1, 2]) {
    shares.count(client(number), "descriptors", 1);
    shares.refusedByExit(client(number));
  }
  shares.count(client(2), "descriptors", -1);
  expect(renewed()).toEqual(["10.0.0.1"]);
  clock.now = 60_000;
  expect(renewed()).toEqual([]);
});

test.each([
  [47_000_000, []],
  [49_000_000, ["10.0.0.1"]],
  [200_000_000, ["10.0.0.1"]],
])("of a client with %d waiting bytes and a neighbour with few, these are diverted: %j", (bytes, expected) => {
  const { shares, diverted } = worker();
  const half = { client: client(1), bytes: bytes / 2 };
  shares.reviewMemory(bytes + 250_000, [half, { client: client(2), bytes: 250_000 }, half]);
  expect([...diverted]).toEqual(expected);
});

test("a client is named once, with the worker's reason, until a minute after its last excess", () => {
  const { shares, clock, fill } = worker();
  fill(client(1), "diverted");
  clock.now = 4000;
  shares.report(client(1), "rate");
  expect(excessFaults(shares.excessClients, 64_000).map((found) => hostFaultOf(found))).toMatchObject([
    { code: "client_over_share", detail: expect.stringMatching(/^the client 10\.0\.0\.1 .* open TCP connections/) },
  ]);
  expect(excessFaults(shares.excessClients, 64_001)).toEqual([]);
});

test("only the latest clients are remembered for the report", () => {
  const { shares } = worker();
  for (let number = 1; number <= 200; number += 1) shares.report(client(number), "rate");
  expect(shares.excessClients.map(({ address }) => address)).toHaveLength(8);
  expect(shares.excessClients.at(-1)?.address).toBe("10.0.0.200");
});
