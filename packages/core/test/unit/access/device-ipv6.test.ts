import { describe, expect, it } from "vitest";
import { deviceIpv6Address } from "../../../src/access.ts";

describe("a device's IPv6 address", () => {
  it("ends with its IPv4 address, and never changes, because issued files contain it", () => {
    expect(deviceIpv6Address("10.213.0.7")).toBe("fd61:7263:7464::ad5:7");
    expect(deviceIpv6Address("198.18.255.254")).toBe("fd61:7263:7464::c612:fffe");
  });

  it("exists only for an IPv4 address", () => {
    for (const text of ["", "10.213.0.7/32", "fd00::1"]) expect(() => deviceIpv6Address(text)).toThrow(RangeError);
  });
});
