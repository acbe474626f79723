/** The checks of devices during an upgrade. */

import assert from "node:assert/strict";
import { poll } from "@arctic/testkit/base/poll.ts";
import { type Arctic, arcticOn } from "@arctic/testkit/cluster/operator.ts";
import { finishInside, type World } from "@arctic/testkit/hosts/world.ts";
import { LANS, type Lan, machineOf, PORTS } from "./lans.ts";
import { Laptop } from "./laptop.ts";
import { type Host, waitUntilSettled } from "./released-cluster.ts";

export interface MixedCluster {
  readonly world: World<string>;
  /** The release's CLI. */
  readonly arctic: Arctic;
  readonly upgraded: Host;
  /** A gateway that still runs the release. */
  readonly old: Host;
}

const LIMIT_MS = 60_000;
const ALLOWED_PORTS = `icmp,tcp/${PORTS.open}`;
const ALLOWED = ["ping", "open port"] as const;

/** Adds the device that stays connected with the same file throughout the upgrade. */
export async function connectPhone(phone: Laptop, arctic: Arctic, gateway: Host): Promise<undefined> {
  const must = commandsAt(arctic, gateway);
  await phone.connect(await must(`devices add phone --peer ${gateway.name} --address ${phone.address}`));
  await must(`access allow --name phone --from phone --to all --ports ${ALLOWED_PORTS}`);
  await expectPhoneWorking(phone);
}

export async function expectPhoneWorking(phone: Laptop): Promise<void> {
  await phone.expectPassingEverywhere(ALLOWED);
}

/** A device joins an upgraded gateway, and reaches a LAN of an old gateway. Throws if a rule does not hold. */
export async function expectDeviceBesideRelease(cluster: MixedCluster): Promise<undefined> {
  const { world, upgraded, old } = cluster;
  const must = commandsAt(arcticOn(world, "backbone"), upgraded);
  const lan = lanOf(old);
  const laptop = await Laptop.plugIn(world, "laptop", upgraded.name, 77);
  try {
    await laptop.connect(
      await must(`devices add laptop --peer ${upgraded.name} --group staff --address ${laptop.address}`),
    );
    await must(`access allow --name staff --from staff --to ${lan.name} --ports ${ALLOWED_PORTS}`);
    await laptop.expectPassing(lan, ALLOWED);
    await must(`names add wiki ${machineOf(lan)}`);
    await expectNameBesideRelease(cluster, machineOf(lan));
    await must("access update staff --to wiki");
    await laptop.expectPassing(lan, ALLOWED);
    await must(`access update staff --from staff,${lan.name} --to ${lan.name},laptop --ports icmp`);
    await laptop.expectPassing(lan, ["ping", "ping back"]);
    await must("names delete wiki --yes");
    await must("devices delete laptop --yes");
    await laptop.expectPassing(lan, []);
    await must("access delete staff --yes");
  } finally {
    await laptop.disconnect();
  }
}

/** The upgraded gateway answers its LAN with the address of `wiki`, and so does the old gateway in a trace. */
async function expectNameBesideRelease({ world, upgraded, old }: MixedCluster, address: string): Promise<void> {
  const { name, prefix } = lanOf(upgraded);
  const dig = ["dig", "+short", "+tries=1", "+time=1", `@${prefix}.1`, "wiki.arctic.internal"];
  await poll(LIMIT_MS, async () => {
    const answer = (await finishInside(world, name, ...dig)).stdout.trim();
    return answer === address ? undefined : `${upgraded.name} answers "${answer}" instead of ${address}`;
  });
  const arctic = arcticOn(world, "backbone");
  const trace = await arctic.finish("trace", address, "wiki", "--url", `https://${upgraded.address}`);
  assert.match(trace.stdout, new RegExp(`${old.name} answers wiki`));
}

/**
 * The new CLI, and then the release's CLI, delete a device and its rule through an upgraded agent. The release's CLI
 * recreates both each time. The device's gateway runs the old release, and is the only gateway between the device and
 * that gateway's LAN.
 */
export async function expectDeletionsBesideRelease(cluster: MixedCluster): Promise<undefined> {
  const { world, arctic, upgraded, old } = cluster;
  const newCli = commandsAt(arcticOn(world, "backbone"), upgraded);
  const oldCli = commandsAt(arctic, upgraded);
  const tablet = await Laptop.plugIn(world, "tablet", old.name, 78);
  const expectAllowed = () => tablet.expectPassingEverywhere(ALLOWED);
  const expectLockedOut = () => tablet.expectPassingEverywhere([]);
  const addDevice = `devices add tablet --peer ${old.name} --group guests --address ${tablet.address}`;
  const addRule = `access allow --name guests --from guests --to all --ports ${ALLOWED_PORTS}`;
  try {
    await tablet.connect(await commandsAt(arctic, old)(addDevice));
    await commandsAt(arctic, old)(addRule);
    await expectAllowed();
    for (const deletingCli of [newCli, oldCli]) {
      await deletingCli("devices delete tablet --yes");
      await waitUntilSettled(arctic);
      await expectLockedOut();
      await tablet.connect(await oldCli(addDevice));
      await expectAllowed();
      await deletingCli("access delete guests --yes");
      await expectLockedOut();
      await oldCli(addRule);
      await expectAllowed();
    }
    await oldCli("devices suspend tablet");
    await expectLockedOut();
    // A rename is a change set, which comes into force only once all its records have arrived.
    await oldCli("devices update tablet --name pad --yes");
    await oldCli("devices resume pad");
    await expectAllowed();
    await newCli("devices delete pad --yes");
    await expectLockedOut();
  } finally {
    await tablet.disconnect();
  }
}

/** Returns a function that runs a command line through a host's agent. */
export function commandsAt(arctic: Arctic, { address }: Host): (line: string) => Promise<string> {
  return (line) => arctic.text(...line.split(" "), "--url", `https://${address}`);
}

export function lanOf({ name }: Host): Lan {
  return LANS.find(({ gateway }) => gateway === name) as Lan;
}
