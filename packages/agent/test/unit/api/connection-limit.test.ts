import { describe, expect, it } from "vitest";
import { type CountedConnection, connectionToEvict, sourceOf } from "../../../src/base/transport/connection-limit.ts";

const connections = (count: number, source: (index: number) => string, isProven = false): CountedConnection[] =>
  Array.from({ length: count }, (_, index) => ({ source: source(index), isProven }));
const placeToEnd = (open: readonly CountedConnection[]) => {
  const ending = connectionToEvict(new Set(open));
  return ending === undefined ? undefined : open.indexOf(ending);
};

describe("the connection evicted at the connection limit", () => {
  it("is none while slots are free", () => {
    expect(placeToEnd(connections(300, () => "192.0.2.1"))).toBeUndefined();
  });

  it("is none of the links of 500 members", () => {
    const stranger = connections(1, () => "192.0.2.9");
    const open = new Set([
      ...connections(2000, () => "192.0.2.1", true),
      ...connections(300, (index) => `source ${index}`),
    ]);
    expect(connectionToEvict(open, 500)).toBeUndefined();
    expect(connectionToEvict(new Set([...open, ...stranger]), 500)?.isProven).toBe(false);
  });

  it("is the oldest of the busiest source", () => {
    const quiet = connections(100, () => "192.0.2.1");
    const busy = connections(101, () => "192.0.2.2");
    const rest = connections(100, () => "192.0.2.3");
    expect(placeToEnd([...quiet, ...busy, ...rest])).toBe(100);
  });

  it("is the oldest of all if each source has one", () => {
    expect(placeToEnd(connections(301, (index) => `source ${index}`))).toBe(0);
  });

  it("is not a proven one, however many its source has", () => {
    const links = connections(200, () => "192.0.2.1", true);
    const strangers = connections(101, (index) => `source ${index}`);
    expect(placeToEnd([...links, ...strangers])).toBe(200);
  });

  it("is a proven one if those exceed their slots, so that newcomers can connect", () => {
    const tokenHolder = connections(300, () => "192.0.2.1", true);
    const newcomer = connections(1, () => "192.0.2.2");
    expect(placeToEnd([...tokenHolder, ...newcomer])).toBe(200);
  });
});

it("counts an IPv6 /64 network or an IPv4 address as one source", () => {
  expect(sourceOf("2001:db8::1")).toBe(sourceOf("2001:db8::ffff:1:2:3"));
  expect(sourceOf("2001:db8::1")).not.toBe(sourceOf("2001:db8:0:1::1"));
  expect(sourceOf("192.0.2.1")).not.toBe(sourceOf("192.0.2.2"));
});
