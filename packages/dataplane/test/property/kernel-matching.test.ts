import * as fc from "fast-check";
import { expect, test } from "vitest";
import { formatCidr, type IpAddress, isInCidr, maskAddress, parseCidr } from "../../src/base/addresses/cidr.ts";
import { slotNumber } from "../../src/base/addresses/client-hash.ts";
import { type RoutedService, rankRoutes } from "../../src/plan/contract/match.ts";
import { allocate, NO_ALLOCATIONS } from "../../src/plan/desired/allocation.ts";
import { type MatchMaps, matchMaps } from "../../src/plan/desired/matching.ts";
import { matchRoute } from "../support/routes.ts";
import { plan, service } from "../unit/support/example.ts";

type MarkedService = RoutedService & { readonly mark: number };

const mapsOf = (all: readonly MarkedService[]) => matchMaps(rankRoutes(all), new Map(all.map((one) => [one, one])));

/** Only a few bits vary, so that the generated networks often overlap. */
const ipv4 = fc
  .integer({ min: 0, max: 15 })
  .map((low): IpAddress => ({ family: 4, value: 0x0a000000n + ((BigInt(low) << 24n) >> 4n) }));
const cidr = fc
  .tuple(ipv4, fc.integer({ min: 4, max: 12 }))
  .map(([address, prefix]) => formatCidr({ family: 4, network: maskAddress(address, prefix), prefix }));
const side = fc.option(cidr, { nil: undefined });
const route = fc
  .tuple(side, side, fc.integer({ min: 0, max: 2 }), fc.option(fc.integer({ min: 1, max: 3 }), { nil: undefined }))
  .filter(([source, destination]) => source !== undefined || destination !== undefined)
  .map(([source, destination, priority, weight]) => ({
    priority,
    ...(weight === undefined ? {} : { weight }),
    ...(source === undefined ? {} : { source_cidr: source }),
    ...(destination === undefined ? {} : { dest_cidr: destination }),
  }));
const ofService = fc.tuple(fc.array(route, { minLength: 1, maxLength: 4 }), fc.boolean());
const services = fc.array(ofService, { minLength: 1, maxLength: 5 }).map((all) =>
  all.map(
    ([routes, isOut], at): MarkedService => ({
      isOut,
      serviceId: `svc_${String(at).padStart(26, "0")}`,
      mark: at + 1,
      routes: routes.map((entry, index) => ({ ...entry, route_id: index + 1 })),
    }),
  ),
);

test("the kernel's maps and Pegasus select the same service", async () => {
  await fc.assert(
    fc.property(services, ipv4, ipv4, (all, source, destination) => {
      const expected = matchRoute(all, { source, destination })?.service.mark;
      expect(lookUp(mapsOf(all), source, destination)).toBe(expected);
    }),
    { numRuns: 2_000 },
  );
});

test("the elements of a map never overlap, and no two maps of one kind have the same prefix lengths", async () => {
  await fc.assert(
    fc.property(services, (all) => {
      const { maps } = mapsOf(all);
      const names = maps.map((map) => `${map.family} ${map.sourceLength} ${map.destinationLength}`);
      expect(new Set(names).size).toBe(names.length);
      for (const { elements } of maps) {
        const keys = elements.map((element) => `${element.source} ${element.destination}`);
        expect(new Set(keys).size).toBe(keys.length);
      }
    }),
  );
});

test("ids keep their numbers, and no two share one", async () => {
  const ids = fc.uniqueArray(fc.integer({ min: 0, max: 30 }), { maxLength: 20 });
  await fc.assert(
    fc.property(fc.array(ids, { maxLength: 6 }), (rounds) => {
      let held = NO_ALLOCATIONS;
      for (const round of rounds) {
        const before = held.services.taken;
        held = allocate(held, plan(round.map((id) => service(`svc_${String(id).padStart(26, "0")}`, "entry"))));
        const { taken } = held.services;
        expect(Object.keys(taken)).toHaveLength(round.length);
        expect(new Set(Object.values(taken)).size).toBe(round.length);
        for (const [id, index] of Object.entries(taken)) if (before[id] !== undefined) expect(index).toBe(before[id]);
      }
    }),
  );
});

function lookUp({ maps, sharedMarks }: MatchMaps, source: IpAddress, destination: IpAddress): number | undefined {
  const holds = (text: string | undefined, address: IpAddress): boolean => {
    const network = text === undefined ? undefined : parseCidr(text);
    return text === undefined || (network !== undefined && isInCidr(network, address));
  };
  for (const { elements } of maps) {
    const found = elements.find((element) => holds(element.source, source) && holds(element.destination, destination));
    const slots = sharedMarks.find(({ mark }) => mark === found?.mark)?.slots;
    if (found !== undefined) return slots === undefined ? found.mark : slots[slotNumber(source, slots.length)];
  }
  return undefined;
}

test("an entry gets its numbers although other peers' services have used up all of them", () => {
  const exits = Array.from({ length: 65_535 }, (_, at) =>
    service(`svc_${at}`, "exit", { peer_id: `peer_${at % 4095}` }),
  );
  const full = allocate(NO_ALLOCATIONS, plan(exits));
  const next = allocate(full, plan([...exits, service("svc_own", "entry", { peer_id: "peer_new" })]));
  expect([next.services.taken.svc_own, next.peers.taken.peer_new]).toEqual([expect.any(Number), expect.any(Number)]);
  expect(new Set(Object.values(next.services.taken)).size).toBe(65_535);
  expect(allocate(full, plan([service("svc_other", "exit", { peer_id: "peer_new" }), ...exits])) === full).toBe(true);
});
