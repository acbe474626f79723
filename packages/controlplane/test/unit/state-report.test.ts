import type { PeerId, PeerView } from "@arctic/core";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  type EndState,
  isDown,
  type ServiceEnd,
  stateIn,
  stateOfEnds,
  stateReportOf,
} from "../../src/records/state-report.ts";

const end = (name: string, state: EndState | undefined, more: Partial<ServiceEnd> = {}): ServiceEnd => ({
  id: `peer_${name}` as PeerId,
  name,
  isDown: false,
  state,
  withoutAgent: [],
  ...more,
});
const active = { state: "active" } as const;
const idOf = (index: number) => `svc_${String(index).padStart(26, "0")}`;

describe("the state of a service", () => {
  it("is that of the worse end, and names its host", () => {
    const broken = { state: "degraded", reason: "no tunnel" } as const;
    const expected = { state: "degraded", reason: "at b: no tunnel" };
    expect(stateOfEnds(end("a", active), end("b", broken))).toEqual(expected);
    expect(stateOfEnds(end("b", broken), end("a", active))).toEqual(expected);
  });

  it("has the reasons of both ends, because either may be the cause", () => {
    const [effect, cause] = ["no handshake", "the port is taken"].map((reason) => ({
      state: "degraded" as const,
      reason,
    }));
    expect(stateOfEnds(end("a", effect), end("b", cause)).reason).toBe("at a: no handshake; at b: the port is taken");
  });

  it("is inactive if a host is down, whatever that host reported last", () => {
    const down = end("b", active, { isDown: true });
    const other = end("a", { state: "inactive", reason: "no link" });
    expect(stateOfEnds(down, end("a", active)).state).toBe("inactive");
    expect(stateOfEnds(other, down).reason).toBe("the target peer b is down: no member can reach it");
  });

  it("is degraded if only the agent of a host is down", () => {
    const seeing = end("a", active, { withoutAgent: ["peer_b"] });
    expect(stateOfEnds(seeing, end("b", active, { isDown: true })).state).toBe("degraded");
    expect(stateOfEnds({ ...seeing, isDown: true }, end("b", active, { isDown: true })).state).toBe("inactive");
  });

  it("follows one end if the other reports nothing, and is unknown if neither does", () => {
    expect(stateOfEnds(end("a", undefined), end("b", active))).toEqual(active);
    expect(stateOfEnds(end("a", undefined), end("b", undefined)).state).toBe("unknown");
  });
});

describe("a state report", () => {
  it("gives each service its state, and none to a later service", async () => {
    const state = fc.record({
      state: fc.constantFrom("active", "degraded", "inactive"),
      reason: fc.constantFrom("x", "y"),
    });
    await fc.assert(
      fc.property(fc.array(state, { maxLength: 300 }), (states) => {
        const report = stateReportOf(new Map(states.map((one, index) => [idOf(index), one])), []);
        expect(states.map((_, index) => stateIn(report, idOf(index)))).toEqual(states);
        expect(stateIn(report, idOf(states.length))).toBeUndefined();
      }),
    );
  });

  it.each([200, 5000])("fits into a record with %i services, and calls no broken one active", (count) => {
    const states = Array.from({ length: count }, (_, index): [string, EndState] => [
      idOf(index),
      index % 2 === 0 ? active : { state: "inactive", reason: `${index} ${"é".repeat(900)}` },
    ]);
    const report = stateReportOf(new Map(states), []);
    expect(Buffer.byteLength(JSON.stringify(report))).toBeLessThan(7600);
    expect(stateIn(report, idOf(1))?.state).not.toBe("active");
  });
});

describe("a peer", () => {
  const view = (more: Partial<PeerView>) =>
    ({ standing: "member", reachability: "unreachable", reachedBy: 0, unreachedBy: [], ...more }) as PeerView;

  it("is not down while another member reaches it", () => {
    expect(isDown(view({ reachedBy: 1 }))).toBe(false);
    expect(isDown(view({ reachability: "idle" }))).toBe(false);
  });

  it("is down if nobody refutes the suspicion, even though a dead member's last report says otherwise", () => {
    expect(isDown(view({ reachedBy: 1, unreachedBy: ["peer_a"] }))).toBe(true);
  });
});
