import { mkdir, writeFile } from "node:fs/promises";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { type Site, siteOf } from "@arctic/testkit/layouts/layouts.ts";
import { forwardPort } from "@arctic/testkit/layouts/wiring.ts";

export const CLOUD = siteOf("cloud", 0, "cloud");

/** The sites of the manual's first page, and two that later pages add. */
export const SPARE_MACHINES = [
  CLOUD,
  ...["north", "south", "west", "east"].map((name, at) => siteOf(name, at + 1, "spare")),
];

/** Every machine asks this address, which the internet has. */
export const PUBLIC_RESOLVER = "203.0.113.254";

/** Writes the public DNS records. The resolver notices that by itself. */
export async function publishNames(world: World<string>, cloudAddress: string): Promise<void> {
  await world.inside(
    "internet",
    "sh",
    "-ec",
    `echo '${cloudAddress} vpn.example.com\n203.0.113.80 www.example.org' >${world.folder}/dns/hosts`,
  );
}

/** Opens the ports that the first page names in the cloud's security group, and starts the public DNS and a web server on each machine. */
export async function prepareSpareMachines(
  world: World<string>,
  sites: readonly Site[] = SPARE_MACHINES,
): Promise<void> {
  for (const port of ["tcp/80", "tcp/8080", "tcp/61000", "udp/51830", "udp/51840"])
    await forwardPort(world, CLOUD, port);
  await mkdir(`${world.folder}/dns`);
  await publishNames(world, CLOUD.publicAddress);
  const options = [
    "--conf-file=/dev/null",
    "--no-resolv",
    "--no-hosts",
    "--local=/#/",
    `--hostsdir=${world.folder}/dns`,
  ];
  await world.start("internet", "dnsmasq", "--no-daemon", ...options).waitFor(/dns\/hosts/);
  for (const server of ["cloud", ...sites.flatMap(({ machines }) => machines.map(({ name }) => name))]) {
    await mkdir(`${world.folder}/${server}-www`);
    await writeFile(`${world.folder}/${server}-www/index.html`, `Hello from ${server}\n`);
    world.start(server, "busybox", "httpd", "-f", "-h", `${world.folder}/${server}-www`);
  }
}
