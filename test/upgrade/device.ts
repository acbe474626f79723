import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { arcticIn, type HostSpec, within } from "../../examples/quickstart/cluster.ts";
import { run as command, finish } from "../../examples/quickstart/host/command.ts";
import type { World } from "../../examples/quickstart/host/world.ts";
import { ip } from "../../examples/quickstart/lines/line.ts";
import type { Run } from "../../examples/quickstart/run.ts";
import { poll } from "../../examples/quickstart/state.ts";
import { startIn } from "./held-connections.ts";
import { LANS, type Lan, PORTS } from "./lans.ts";

const LIMIT_MS = 60_000;
const ADDRESS = "10.213.0.7";
/** wg-quick gets a /run of its own. */
const WG_QUICK = 'mount -t tmpfs tmpfs /run; wg-quick up "$0"; echo is up; cat; wg-quick down "$0"';

/** A device joins an upgraded gateway, and reaches a LAN of a gateway that still runs the release. Throws if a rule does not hold. */
export async function expectDeviceBesideRelease(run: Run, world: World, upgraded: HostSpec, old: HostSpec) {
  const arctic = arcticIn(run, world.namespaceByPlace.backbone);
  const must = (line: string) => arctic.text(...line.split(" "), "--url", `https://${upgraded.address}`);
  const lan = LANS.find(({ gateway }) => gateway === old.name) as Lan;
  const [laptop, machine] = ["laptop", lan.name].map((name) => `arctic-${run.id}-${name}`) as [string, string];
  const server = `${lan.as ?? lan.prefix}.10`;
  const ways = async (isKnown: boolean) => {
    const tcp = (port: number) => ["timeout", "2", "bash", "-c", `head -c 1 </dev/tcp/${server}/${port} | grep -q .`];
    const tried = {
      ping: within(laptop, ["ping", "-c1", "-W1", server]),
      "open port": within(laptop, tcp(PORTS.open)),
      "switched port": within(laptop, tcp(PORTS.switched)),
    };
    const open = Object.entries(tried).map(async ([name, argv]) => ((await finish(argv)).code === 0 ? name : []));
    const found = (await Promise.all(open)).flat();
    // An address that a gateway does not know follows its default route, which the run would count as a leak.
    const mayPingBack = isKnown && found.includes("ping");
    if (mayPingBack && (await finish(within(machine, ["ping", "-c1", "-W1", ADDRESS]))).code === 0)
      found.push("ping back");
    return found.join(", ");
  };
  const expectWays = (wanted: string) =>
    poll(LIMIT_MS, async () => {
      const open = await ways(wanted !== "");
      return open === wanted ? undefined : `open must be "${wanted}", but is "${open}"`;
    });

  await cable(run, world, laptop);
  const path = join(run.directory, "laptop.conf");
  const added = await must(`devices add laptop --peer ${upgraded.name} --group staff --address ${ADDRESS}`);
  await writeFile(path, added, { mode: 0o600 });
  const tunnel = startIn(laptop, "unshare", "--mount", "sh", "-ec", WG_QUICK, path);
  try {
    await tunnel.waitFor(/is up/);
    // The release's `all` includes the device, so the rule for all would let the ping come back.
    await must(`access allow --name staff --from staff --to ${lan.name} --ports icmp,tcp/${PORTS.open}`);
    await expectWays("ping, open port");
    await must(`access update staff --from staff,${lan.name} --to ${lan.name},laptop --ports icmp`);
    await expectWays("ping, ping back");
    await must("devices delete laptop --yes");
    await expectWays("");
    await must("access delete staff --yes");
  } finally {
    tunnel.process.stdin?.end();
    await tunnel.ended;
  }
  return undefined;
}

async function cable(run: Run, world: World, namespace: string): Promise<void> {
  run.inventory.addNamespace(namespace);
  await command(["ip", "netns", "add", namespace]);
  await ip(world, "backbone", `link add laptop up master br0 type veth peer name eth0 netns ${namespace}`);
  const stdin = "link set eth0 up\naddr add 10.70.0.77/24 dev eth0\n";
  await command(["ip", "-n", namespace, "-batch", "-"], { stdin });
}
