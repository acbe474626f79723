/** Checks a device that a person has enrolled before the upgrade. */

import { fileURLToPath } from "node:url";
import type { Arctic } from "@arctic/testkit/cluster/operator.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { PUBLIC_CLIENT_ID } from "@arctic/testkit/sign-in/identity-provider.ts";
import { callsTo } from "../system/networks/sites.ts";
import { commandsAt, lanOf } from "./device.ts";
import { Laptop } from "./laptop.ts";
import type { Host } from "./released-cluster.ts";

const PAGE_URL = "http://127.0.0.1:8443";
const PERSON = fileURLToPath(new URL("../../testkit/src/sign-in/person.ts", import.meta.url));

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
  await must(`sign-in setup ${client} --peer ${gateway.name} --page-url ${PAGE_URL} --group people=* --lasts 60s`);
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
