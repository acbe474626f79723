import { describe, expect, it } from "vitest";
import { type SimulatedLine, SimulatedLines, type SimulatedPeer } from "./simulated-lines.ts";

const SEEDS = Array.from({ length: Number(process.env.ARCTIC_SEEDS ?? 2) }, (_, at) => at + 1);
const MINUTE_MS = 60_000;

/** Fibre and LTE, ten seconds after the start. */
function settled(seed: number, second: Partial<SimulatedLine> = {}, peers: SimulatedPeer[] = [{}]) {
  const fibre: SimulatedLine = { name: "fibre", rttMs: 20 };
  const lte: SimulatedLine = { name: "lte", rttMs: 60, jitterMs: 20, ...second };
  const world = new SimulatedLines(seed, [fibre, lte], peers);
  world.run(10_000 + world.random.next() * 1_000);
  return { world, fibre, lte };
}

describe.each(SEEDS)("the choice of an uplink, seed %i", (seed) => {
  it.each([false, true])("leaves a dead line at once, and returns later (backup: %s)", (isBackup) => {
    const { world, fibre } = settled(seed, { isBackup }, [{ isDead: true }, {}, { blocksUdp: true }, {}]);
    fibre.isDead = true;
    expect(world.run(5_000, () => world.best === "lte")).toBeLessThanOrEqual(isBackup ? 360 : 260);
    expect(world.selector.usable.map(({ name }) => name)).toEqual(["lte"]);
    fibre.isDead = false;
    expect(world.run(MINUTE_MS, () => world.best === "fibre")).toBeGreaterThan(5_000);
    expect([world.moves, world.selector.usable.length]).toEqual([["lte", "fibre"], isBackup ? 1 : 2]);
  });

  it("leaves a line within 3 s when it starts to lose 10 %, and stays away", () => {
    const { world, fibre } = settled(seed);
    fibre.loss = 0.1;
    expect(world.run(10_000, () => world.best === "lte")).toBeLessThan(3_000);
    world.run(MINUTE_MS);
    expect([world.moves, world.states]).toEqual([["lte"], ["up", "up"]]);
  });

  it("stays on a line whose queue overflows now and then", () => {
    const { world, fibre } = settled(seed);
    for (let burst = 0; burst < 4; burst++) {
      Object.assign(fibre, { loss: 0.3, rttMs: 70 });
      world.run(200);
      Object.assign(fibre, { loss: 0, rttMs: 20 });
      world.run(10_000);
    }
    expect(world.moves).toEqual([]);
  });

  it("does not flap between equal lines that both lose packets", () => {
    const lines = ["one", "two"].map((name) => ({ name, rttMs: 30, jitterMs: 20, loss: 0.03 }));
    const world = new SimulatedLines(seed, lines);
    world.run(2 * MINUTE_MS);
    expect(world.moves.length).toBeLessThanOrEqual(1);
  });

  it("returns ever later to a line that keeps dying", () => {
    const { world, fibre } = settled(seed);
    for (let round = 0; round < 10; round++) {
      fibre.isDead = round % 2 === 0;
      world.run(fibre.isDead ? 1_000 : 12_000);
    }
    expect(world.moves).toEqual(["lte", "fibre", "lte", "fibre", "lte"]);
  });

  it.each([false, true])("blames no line for a peer that is busy or dead (backup: %s)", (isBackup) => {
    const peer: SimulatedPeer = {};
    const { world } = settled(seed, { isBackup, rttMs: 600 }, [peer]);
    const isBlamed = () => world.states.includes("down");
    for (let round = 0; round < 12; round++) {
      const forMs = world.random.between(50, 8_000);
      Object.assign(peer, round % 2 === 0 ? { busyUntil: world.now + forMs } : { isDead: true });
      world.run(forMs, isBlamed);
      peer.isDead = false;
      world.run(world.random.between(100, 3_000), isBlamed);
    }
    expect([isBlamed(), world.moves]).toEqual([false, []]);
  });
});

describe("an uplink", () => {
  it("that is listed second wins if it is clearly faster", () => {
    expect(settled(1, { rttMs: 2, jitterMs: 1 }).world.best).toBe("lte");
    expect(settled(1, { rttMs: 17, jitterMs: 1 }).world.best).toBe("fibre");
    expect(settled(1, { rttMs: 2, isBackup: true }).world.best).toBe("fibre");
  });

  it("that blocks UDP still carries TCP", () => {
    const { world } = settled(1, { blocksUdp: true });
    expect([world.states, world.selector.usable.length]).toEqual([["up", "tcp_only"], 2]);
  });

  it("is judged by TCP if no peer answers UDP", () => {
    const { world, fibre } = settled(1, {}, [{ blocksUdp: true }]);
    expect(world.states).toEqual(["up", "up"]);
    fibre.isDead = true;
    expect(world.run(MINUTE_MS, () => world.best === "lte")).toBeLessThan(5_000);
  });

  it("is not chosen for a peer that answers only on another one", () => {
    const { world } = settled(1, {}, [{}, { onlyFrom: "lte" }, { blocksUdp: true }]);
    world.run(30_000);
    expect(["0", "1", "2"].map((peer) => world.selector.uplinkTo(peer, world.now))).toEqual([
      "fibre",
      "lte",
      undefined,
    ]);
    expect(world.states).toEqual(["up", "up"]);
  });
});

describe("an idle backup", () => {
  it("is reported within a minute of its death", () => {
    const { world, lte } = settled(1, { isBackup: true });
    world.isBusy = false;
    lte.isDead = true;
    expect(world.run(10 * MINUTE_MS, () => world.states[1] === "down")).toBeLessThan(MINUTE_MS);
    expect(world.moves).toEqual([]);
  });

  it.each([
    ["one peer", [{}]],
    ["a hundred peers", Array.from({ length: 100 }, () => ({}))],
    ["peers that block UDP", [{ blocksUdp: true }]],
    ["dead peers", [{ isDead: true }]],
  ])("gets less than 50 MB a month with %s", (_, peers) => {
    const { world, fibre } = settled(1, { isBackup: true }, peers);
    world.isBusy = false;
    fibre.loss = 0.02;
    world.run(MINUTE_MS);
    world.bytesByLine.clear();
    const forMs = world.run(12 * MINUTE_MS);
    expect(((world.bytesByLine.get("lte") ?? 0) * 31 * 24 * 60 * MINUTE_MS) / forMs).toBeLessThan(40e6);
  });
});
