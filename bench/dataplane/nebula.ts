import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { forwarding, prepared, serve, type Testbed, testbedOf } from "./testbeds.ts";

/** Runs Debian's Nebula on gateways a and b. Each gateway routes the other's LAN through the tunnel. */

const GATEWAYS = {
  a: { overlay: "10.73.0.1", uplink: "10.71.2.1", lan: "10.71.1.0/24" },
  b: { overlay: "10.73.0.2", uplink: "10.71.2.2", lan: "10.71.3.0/24" },
} as const;
const PORT = 4242;
const EVERYTHING = [{ port: "any", proto: "any", host: "any" }];

export async function nebulaPair(): Promise<Testbed> {
  const world = await prepared(async (made) => {
    await serve(made);
    await made.inside("a", "nebula-cert", "ca", "-name", "bench", ...files(made, "out", "ca"));
    await startNebula(made, "a", "b");
    await startNebula(made, "b", "a");
    await sleep(1000);
    await made.inside("client", "ping", "-c", "1", "-w", "30", "10.71.3.2");
  });
  return testbedOf("Nebula", world, [/^nebula/], async () => undefined);
}

async function startNebula(world: World, host: "a" | "b", other: "a" | "b"): Promise<void> {
  const own = GATEWAYS[host];
  const far = GATEWAYS[other];
  const identity = ["-name", host, "-ip", `${own.overlay}/24`, "-subnets", own.lan];
  await world.inside(
    host,
    "nebula-cert",
    "sign",
    ...identity,
    ...files(world, "ca", "ca"),
    ...files(world, "out", host),
  );
  const path = (name: string): string => join(world.folder, name);
  const settings = {
    pki: { ca: path("ca.crt"), cert: path(`${host}.crt`), key: path(`${host}.key`) },
    static_host_map: { [far.overlay]: [`${far.uplink}:${PORT}`] },
    listen: { host: "0.0.0.0", port: PORT },
    tun: { mtu: 1420, unsafe_routes: [{ route: far.lan, via: far.overlay }] },
    firewall: { inbound: EVERYTHING, outbound: EVERYTHING },
  };
  await forwarding(world, host);
  await world.file(`${host}.yml`, JSON.stringify(settings));
  await world.start(host, "nebula", "-config", path(`${host}.yml`)).waitFor(/interface is active/);
}

/** nebula-cert's flags for a certificate and its key. */
const files = ({ folder }: World, flag: "ca" | "out", name: string): string[] =>
  ["crt", "key"].flatMap((kind) => [`-${flag}-${kind}`, join(folder, `${name}.${kind}`)]);
