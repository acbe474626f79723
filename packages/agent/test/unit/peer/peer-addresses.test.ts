import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { expect, it } from "vitest";
import { withObservedHosts } from "../../../src/gateway/network/own-addresses.ts";
import { PeerAddresses } from "../../../src/gateway/network/peer-addresses.ts";

const OWN = ["10.0.0.5:8080"];

it("a host name is resolved again after some seconds, and keeps its addresses while DNS fails", async () => {
  const clock = createMovedClock();
  const answers = [["192.0.2.2", "192.0.2.1"], undefined, ["192.0.2.9"]];
  const resolve = async () => answers.shift() ?? Promise.reject(new Error("no answer"));
  const addresses = new PeerAddresses({ clock, resolve, remoteOf: () => undefined });
  const next = async () => {
    addresses.resolved("site.example");
    await new Promise(setImmediate);
    const found = addresses.resolved("site.example");
    clock.pass(5_000);
    return found;
  };
  expect(addresses.resolved("site.example")).toEqual([]);
  expect(await next()).toEqual(["192.0.2.1", "192.0.2.2"]);
  expect(await next()).toEqual(["192.0.2.1", "192.0.2.2"]);
  expect(await next()).toEqual(["192.0.2.9"]);
});

it("a host behind NAT announces the two addresses that most members see it at", () => {
  const reported = ["198.51.100.1", "203.0.113.1", "198.51.100.2", "203.0.113.1", "198.51.100.2"];
  expect(withObservedHosts(OWN, reported, 8080)).toEqual([...OWN, "198.51.100.2:8080", "203.0.113.1:8080"]);
  expect(withObservedHosts(OWN, ["10.0.0.5", "127.0.0.1", "not an address"], 8080)).toEqual(OWN);
});
