import type { PeerId } from "@arctic/core";
import { Access, type Network, networksOfDevice } from "@arctic/core/access";
import { type Cidr, formatCidr, parseCidr } from "@arctic/core/cidr";
import { expect, it } from "vitest";
import { AddressBook } from "../../../src/api/monitoring/address-book.ts";

const SELF = "peer_self" as PeerId;
const OTHER = "peer_other" as PeerId;
const HOUR = 3_600_000;
const network = (name: string, peer: PeerId, cidr: string, as?: string): Network => ({
  name,
  cidr,
  as,
  peer_ids: [peer],
  groups: [],
  masquerade: false,
});
const access = new Access(
  [
    network("here", SELF, "192.168.1.0/24", "10.77.1.0/24"),
    network("there", OTHER, "192.168.1.0/24"),
    network("internet", OTHER, "0.0.0.0/0"),
    ...networksOfDevice({ name: "new", peer_id: SELF, address: "10.213.0.1", network: "10.9.0.0/24", groups: [] }),
  ],
  [],
  [{ name: "wiki", addresses: ["10.77.1.10"] }],
);
const book = new AddressBook(access, SELF, [
  { name: "new", address: "10.213.0.1", since: 5 * HOUR },
  { name: "lost", address: "10.213.0.1", since: HOUR, person: "Anna" },
]);

it("tells a machine of this site from one that has the same address at another site", () => {
  const own = book.machineAt("192.168.1.5", true, 0);
  const remote = book.machineAt("192.168.1.5", false, 0);
  expect(own).toEqual({ address: "10.77.1.5", local_address: "192.168.1.5", network: "here" });
  expect(remote).toEqual({ address: "192.168.1.5", network: "there" });
  const matches = (selector: string) => [own, remote].map((machine) => book.select(selector)?.includes(machine, 0));
  expect(["here", "there", "10.77.1.5/32", "192.168.1.5/32"].map(matches)).toEqual([
    [true, false],
    [false, true],
    [true, false],
    [true, true],
  ]);
});

it("searches a mapped network under its real addresses too", () => {
  const searched = (selector: string) => book.select(selector)?.addresses.map(formatCidr);
  expect(searched("10.77.1.5/32")).toEqual(["10.77.1.5/32", "192.168.1.5/32"]);
  expect(searched("10.0.0.0/8")).toEqual(["10.0.0.0/8", "192.168.1.0/24"]);
  expect(searched("nowhere")).toBeUndefined();
});

it("names the device that had an address at the time", () => {
  const machines = [0, 2 * HOUR, 6 * HOUR].map((at) => book.machineAt("10.213.0.1", true, at));
  expect(machines.map(({ device }) => device)).toEqual([undefined, "lost", "new"]);
  expect(machines.map(({ person }) => person)).toEqual([undefined, "Anna", undefined]);
  expect(machines.map((machine) => book.select("lost")?.includes(machine, 0))).toEqual([false, true, false]);
  expect(book.select("new")?.includes(book.machineAt("10.9.0.7", true, 6 * HOUR), 0)).toBe(true);
});

it("takes only public addresses for the internet", () => {
  const networks = ["203.0.114.1", "172.16.0.1"].map((address) => book.machineAt(address, false, 0).network);
  expect(networks).toEqual(["internet", undefined]);
});

it("names a server at its own site, and not the machine with the same address at another site", () => {
  const machines = [true, false].map((isLocal) => book.machineAt("192.168.1.10", isLocal, 0));
  expect(machines.map(({ name }) => name)).toEqual(["wiki", undefined]);
  expect(machines.map((machine) => book.select("wiki")?.includes(machine, 0))).toEqual([true, false]);
  expect(book.select("wiki")?.addresses.map(formatCidr)).toEqual(["10.77.1.10/32", "192.168.1.10/32"]);
});

it("finds a device's flows from before a rename and a new key, and a person's flows", () => {
  const renamed = new AddressBook(access, SELF, [
    { name: "first", address: "10.213.0.1", public_key: "old", since: HOUR },
    { name: "second", address: "10.213.0.1", public_key: "old", since: 2 * HOUR },
    { name: "second", address: "10.213.0.1", public_key: "new", since: 3 * HOUR },
    { name: "new", address: "10.213.0.1", public_key: "new", since: 4 * HOUR },
  ]);
  expect(renamed.select("new")?.includes(renamed.machineAt("10.213.0.1", true, HOUR), HOUR)).toBe(true);
  const ofAnna = (at: number) => book.selectPerson("ANNA")?.includes(book.machineAt("10.213.0.1", true, at), at);
  expect([2 * HOUR, 6 * HOUR].map(ofAnna)).toEqual([true, false]);
});

it("finds a server's flows at its former address, until it has moved", () => {
  const moved = new AddressBook(
    access,
    SELF,
    [],
    [{ name: "wiki", cidr: parseCidr("10.77.1.9/32") as Cidr, until: HOUR }],
  );
  expect([0, 2 * HOUR].map((at) => moved.select("wiki")?.includes({ address: "10.77.1.9" }, at))).toEqual([
    true,
    false,
  ]);
});

it("finds a former member of a group, and shows a flow with the mapping of its time", () => {
  const cidr = parseCidr("192.168.1.0/24") as Cidr;
  const holders = [
    { name: "new", address: "10.213.0.1", groups: ["crew"], since: 0 },
    { name: "new", address: "10.213.0.1", groups: [], since: HOUR },
  ];
  const past = new AddressBook(access, SELF, holders, [
    { name: "here", cidr, until: HOUR, lan: { real: cidr, peer_ids: [SELF] } },
  ]);
  const times = [HOUR / 2, 2 * HOUR];
  expect(times.map((at) => past.select("crew")?.includes(past.machineAt("10.213.0.1", true, at), at))).toEqual([
    true,
    false,
  ]);
  expect(times.map((at) => past.machineAt("192.168.1.5", true, at).address)).toEqual(["192.168.1.5", "10.77.1.5"]);
});
