import { mkdir, writeFile } from "node:fs/promises";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { siteOf } from "@arctic/testkit/layouts/layouts.ts";
import { forwardPort } from "@arctic/testkit/layouts/wiring.ts";

const CLOUD = siteOf("cloud", 0, "cloud");

/** The sites of the manual's first page. */
export const SPARE_MACHINES = [CLOUD, siteOf("north", 1, "spare"), siteOf("south", 2, "spare")];

/** Opens the ports that the page names in the cloud's security group, and starts a web server at each site. */
export async function prepareSpareMachines(world: World<string>): Promise<void> {
  for (const port of ["tcp/80", "tcp/8080", "tcp/61000", "udp/51830", "udp/51840"])
    await forwardPort(world, CLOUD, port);
  for (const server of ["cloud", "north-pc", "south-pc"]) {
    await mkdir(`${world.folder}/${server}-www`);
    await writeFile(`${world.folder}/${server}-www/index.html`, `Hello from ${server}\n`);
    world.start(server, "busybox", "httpd", "-f", "-h", `${world.folder}/${server}-www`);
  }
}
