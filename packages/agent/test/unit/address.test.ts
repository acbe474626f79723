import { expect, it } from "vitest";
import { isPermitted } from "../../src/base/transport/address.ts";

it("an agent dials no address that an exit refuses, except loopback if that is allowed", () => {
  const metadata = [
    "169.254.169.254",
    "100.100.100.200",
    "168.63.129.16",
    "192.0.0.192",
    "fd00:ec2::254",
    "fd20:ce::254",
  ];
  const wrapped = ["::ffff:169.254.169.254", "::ffff:a9fe:a9fe", "64:ff9b::a9fe:a9fe", "2002:a9fe:a9fe::1"];
  const others = ["0.0.0.0", "::", "fe80::1%eth0", "224.0.0.1", "ff02::1", "255.255.255.255"];
  expect([...metadata, ...wrapped, ...others].filter((address) => isPermitted(address, true))).toEqual([]);
  for (const address of ["127.0.0.1", "::1", "::ffff:127.0.0.1"])
    expect([true, false].map((isAllowed) => isPermitted(address, isAllowed))).toEqual([true, false]);
  for (const address of ["10.0.0.1", "2001:db8::1", "64:ff9b::c000:201"])
    expect(isPermitted(address, false)).toBe(true);
});
