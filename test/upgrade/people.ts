/** Checks a device that a person enrols at an upgraded gateway, while another gateway still runs the release. */

import assert from "node:assert/strict";
import { fileURLToPath } from "node:url";
import type { Arctic } from "@arctic/testkit/cluster/operator.ts";
import { arcticOn } from "@arctic/testkit/cluster/operator.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { PUBLIC_CLIENT_ID } from "@arctic/testkit/sign-in/identity-provider.ts";
import { callsTo } from "../system/networks/sites.ts";
import { commandsAt, lanOf, type MixedCluster } from "./device.ts";
import { Laptop } from "./laptop.ts";
import type { Host } from "./released-cluster.ts";

const PAGE_URL = "http://127.0.0.1:8443";
const PERSON = fileURLToPath(new URL("../../testkit/src/sign-in/person.ts", import.meta.url));

export async function expectEnrolmentBesideRelease({ world, upgraded, old }: MixedCluster): Promise<undefined> {
  const arctic = arcticOn(world, "backbone");
  const must = commandsAt(arctic, upgraded);
  const program = world.start(upgraded.name, process.execPath, "--conditions=arctic-source", PERSON, PAGE_URL);
  const person = callsTo(program);
  const laptop = await Laptop.plugIn(world, "enrolled", upgraded.name, 79);
  try {
    const client = `--issuer ${await person("issuer")} --client-id ${PUBLIC_CLIENT_ID} --public-client`;
    await must(`sign-in setup ${client} --peer ${upgraded.name} --page-url ${PAGE_URL} --group people`);
    await must("access allow --name people --from people --to all --ports icmp");
    await person("signIn");
    await laptop.connect(await person("enrol"));
    await laptop.expectPassing(lanOf(upgraded), ["ping"]);
    await laptop.expectPassing(lanOf(old), []);
    const { stdout } = await arctic.finish("status", "--url", `https://${upgraded.address}`);
    assert.match(stdout.replaceAll(/\s+/g, " "), new RegExp(`${old.name}[^.]*\\. Until then, the devices of people`));
    await must("access delete people --yes");
    await must("sign-in delete --yes");
    await laptop.expectPassing(lanOf(upgraded), []);
  } finally {
    await laptop.disconnect();
    await program.end("SIGTERM");
  }
}

/** Enrols a laptop at a gateway of the release. The returned check expects its file and its lease to work after the upgrade. */
export async function enrolAtRelease(
  world: World<string>,
  arctic: Arctic,
  gateway: Host,
): Promise<() => Promise<undefined>> {
  const must = commandsAt(arctic, gateway);
  const program = world.start(gateway.name, process.execPath, "--conditions=arctic-source", PERSON, PAGE_URL);
  const person = callsTo(program);
  const laptop = await Laptop.plugIn(world, "enrolled", gateway.name, 79);
  const client = `--issuer ${await person("issuer")} --client-id ${PUBLIC_CLIENT_ID} --public-client`;
  await must(`sign-in setup ${client} --peer ${gateway.name} --page-url ${PAGE_URL} --group people --lasts 60s`);
  await must(`access allow --name people --from people --to ${lanOf(gateway).name} --ports icmp`);
  await person("signIn");
  await laptop.connect(await person("enrol"));
  await laptop.expectPassing(lanOf(gateway), ["ping"]);
  return async () => {
    await person("renewal");
    await must("sign-in setup --devices-per-person 4");
    await laptop.expectPassing(lanOf(gateway), ["ping"]);
    await must("access delete people --yes");
    await must("sign-in delete --yes");
    await laptop.disconnect();
    await program.end("SIGTERM");
  };
}
