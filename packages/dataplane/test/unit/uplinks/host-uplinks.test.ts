import { faultText } from "@arctic/core/faults";
import { describe, expect, test } from "vitest";
import { hostUplink, sourceFor } from "../../../src/paths/uplinks/host-uplinks.ts";
import { link, route } from "../support/example.ts";

const byDefault = (name: string, gateway: string) => ({ ...route("0.0.0.0/0", name), gateways: { [name]: gateway } });

describe("an uplink sends from", () => {
  const addresses = ["192.168.100.2/24", "10.72.0.11/24", "198.51.100.7/32", "fd00::2/64", "2001:db8::2/64"];
  const lineWith = (defaultRoute: object, links = [link("wan", addresses)]) =>
    hostUplink("wan", ["wan"], { links, routes: [{ ...byDefault("wan", "10.72.0.1"), ...defaultRoute }] });

  test("the address in the network of its next hop", () => {
    expect(sourceFor(lineWith({}), "203.0.113.1")).toBe("10.72.0.11");
  });

  test("the source that its default route names", () => {
    expect(sourceFor(lineWith({ source: "198.51.100.7" }), "203.0.113.1")).toBe("198.51.100.7");
  });

  test("a global IPv6 address to global peers, and a local one to local peers", () => {
    expect(["2001:db8:9::1", "fd09::1"].map((to) => sourceFor(lineWith({}), to))).toEqual(["2001:db8::2", "fd00::2"]);
  });

  test("the new prefix after the provider has deprecated the old one", () => {
    const [old, current] = link("wan", ["2001:db8:1::2/64", "2001:db8:2::2/64"]).addresses;
    const links = [link("wan", [], { addresses: [{ ...old, isDeprecated: true }, current] as never })];
    expect(sourceFor(lineWith({}, links), "2001:db8:9::1")).toBe("2001:db8:2::2");
  });
});

describe("of two uplinks with one address", () => {
  const faults = (hasCarrier: boolean) => {
    const links = [link("wan1", ["192.168.8.100/24"], { hasCarrier }), link("wan2", ["192.168.8.100/24"])];
    const routes = links.map(({ name }) => byDefault(name, "192.168.8.1"));
    return ["wan1", "wan2"]
      .map((name) => hostUplink(name, ["wan2", "wan1"], { links, routes }).fault)
      .map((found) => found && faultText(found));
  };

  test("the second is unusable, and says why", () => {
    expect(faults(true)).toEqual([undefined, expect.stringContaining("wan1 has the address 192.168.8.100, too")]);
  });

  test("the second takes over when the first is unplugged", () => {
    expect(faults(false)).toEqual([expect.stringContaining("no carrier"), undefined]);
  });
});
