import { describe, expect, test } from "vitest";
import { MOST_OFFERED } from "../../../src/plan/desired/plain-networks.ts";
import { Offers } from "../../../src/tempest/plain-offers.ts";
import { digestOf, offerMessage, parseMessage, smallMessage } from "../../../src/tempest/probe-messages.ts";

const NETWORKS = ["10.1.0.0/24", "10.2.0.128/25", "192.0.2.7/32", "fd00:1::/64", "fd00:2::1/128"];

describe("the messages inside the tunnel", () => {
  test("have the documented bytes", () => {
    expect(offerMessage(["10.1.0.0/24", "fd00::/9"]).toString("hex")).toBe("03180a010049fd00");
    expect(smallMessage("probe", [], true).toString("hex")).toBe("0181084fed08");
  });

  test("arrive as they were sent", () => {
    expect(parseMessage(offerMessage(NETWORKS))).toEqual({ type: "offer", networks: NETWORKS });
    expect(parseMessage(offerMessage([]))).toEqual({ type: "offer", networks: [] });
    expect(parseMessage(smallMessage("answer", NETWORKS))).toEqual({
      type: "answer",
      isAsking: false,
      knownOffer: digestOf(NETWORKS),
    });
  });

  test("show no digest in a large probe", () => {
    expect(parseMessage(Buffer.alloc(1372, 1))).toEqual({ type: "probe", knownOffer: undefined, isAsking: false });
  });

  test.each([
    ["an empty datagram", ""],
    ["an unknown type", "09"],
    ["a truncated probe", "0180"],
    ["a small answer without a digest", "020202020202"],
    ["a truncated network", "03180a01"],
    ["a prefix that is too long", "03210a01000000"],
    ["host bits", "03090aff"],
    ["too many networks", `03${"080a".repeat(MOST_OFFERED + 1)}`],
  ])("are ignored if they are %s", (_name, hex) => {
    expect(parseMessage(Buffer.from(hex, "hex"))).toBeUndefined();
  });

  test("fit the narrowest tunnel with the largest offer", () => {
    const hosts = Array.from({ length: MOST_OFFERED }, (_, at) => `fd00::${at + 1}/128`);
    expect(offerMessage(hosts).length + 48).toBeLessThanOrEqual(1280);
  });
});

describe("an offer", () => {
  test("is sent only once the kernel is ready, and only to a peer that knows another one", () => {
    const offers = new Offers();
    expect(offers.correctionFor("b", digestOf(NETWORKS))).toBeUndefined();
    expect(offers.setOwn(new Map([["b", NETWORKS]]))).toEqual(["b"]);
    expect(offers.correctionFor("b", digestOf([]))).toEqual(NETWORKS);
    expect(offers.correctionFor("b", digestOf(NETWORKS))).toBeUndefined();
    expect(offers.setOwn(new Map([["b", [...NETWORKS]]]))).toEqual([]);
    expect(offers.setOwn(new Map([["b", []]]))).toEqual(["b"]);
    expect(offers.correctionFor("b", digestOf(NETWORKS))).toEqual([]);
  });

  test("is forgotten with its peer", () => {
    const offers = new Offers();
    expect([offers.hear("b", NETWORKS), offers.hear("b", [...NETWORKS])]).toEqual([true, false]);
    offers.setOwn(new Map([["c", []]]));
    expect(offers.heard.size).toBe(0);
  });
});
