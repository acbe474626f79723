/** A device on the backbone, which connects with stock WireGuard. */
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import type { Child } from "@arctic/testkit/hosts/world.ts";
import { within } from "../../examples/quickstart/cluster.ts";
import { run as command, finish } from "../../examples/quickstart/host/command.ts";
import type { World } from "../../examples/quickstart/host/world.ts";
import { ip } from "../../examples/quickstart/lines/line.ts";
import type { Run } from "../../examples/quickstart/run.ts";
import { poll } from "../../examples/quickstart/state.ts";
import { startIn } from "./held-connections.ts";
import { LANS, type Lan, machineOf, PORTS } from "./lans.ts";

const LIMIT_MS = 60_000;
/** wg-quick gets a /run of its own. */
const WG_QUICK = 'mount -t tmpfs tmpfs /run; wg-quick up "$0"; echo is up; cat; wg-quick down "$0"';

type Probe = "ping" | "open port" | "switched port" | "ping back";

export class Laptop {
  readonly namespace: string;
  /** The address inside the tunnel. A file may change it. */
  address: string;
  /** The name of the gateway that the laptop connects to. */
  readonly gateway: string;
  readonly #run: Run;
  readonly #name: string;
  #tunnel: Child | undefined;

  /** @param host the last byte of the laptop's addresses, on the backbone and inside the tunnel */
  static async plugIn(run: Run, world: World, name: string, gateway: string, host: number): Promise<Laptop> {
    const laptop = new Laptop(run, name, gateway, host);
    const { namespace } = laptop;
    run.inventory.addNamespace(namespace);
    await command(["ip", "netns", "add", namespace]);
    await ip(world, "backbone", `link add ${name} up master br0 type veth peer name eth0 netns ${namespace}`);
    const stdin = `link set eth0 up\naddr add 10.70.0.${host}/24 dev eth0\n`;
    await command(["ip", "-n", namespace, "-batch", "-"], { stdin });
    return laptop;
  }

  private constructor(run: Run, name: string, gateway: string, host: number) {
    this.#run = run;
    this.#name = name;
    this.gateway = gateway;
    this.namespace = `arctic-${run.id}-${name}`;
    this.address = `10.213.0.${host}`;
  }

  /** Connects with the text of a WireGuard file, in place of the previous file. */
  async connect(file: string): Promise<void> {
    await this.disconnect();
    this.address = /^Address = ([\d.]+)/m.exec(file)?.[1] ?? this.address;
    const path = join(this.#run.directory, `${this.#name}.conf`);
    await writeFile(path, file, { mode: 0o600 });
    this.#tunnel = startIn(this.namespace, "unshare", "--mount", "sh", "-ec", WG_QUICK, path);
    await this.#tunnel.waitFor(/is up/);
  }

  async disconnect(): Promise<void> {
    this.#tunnel?.process.stdin?.end();
    await this.#tunnel?.ended;
    this.#tunnel = undefined;
  }

  /** Waits until exactly these probes pass between the laptop and the LAN's machine. */
  expectPassing(lan: Lan, wanted: readonly Probe[]): Promise<void> {
    return poll(LIMIT_MS, async () => {
      const passing = await this.#probe(lan, wanted.length > 0);
      if (passing.join() === wanted.join()) return undefined;
      return `between ${this.#name} and ${lan.name}, [${wanted}] must pass, but [${passing}] did`;
    });
  }

  /** As `expectPassing`, for each LAN. In 0.4, a device cannot use the mapped addresses of its own gateway's LAN. */
  async expectPassingEverywhere(wanted: readonly Probe[]): Promise<void> {
    const lans = LANS.filter(({ gateway, as }) => gateway !== this.gateway || as === undefined);
    await Promise.all(lans.map((lan) => this.expectPassing(lan, wanted)));
  }

  async #probe(lan: Lan, isKnown: boolean): Promise<string[]> {
    const server = machineOf(lan);
    const passes = async (namespace: string, argv: string[]) => (await finish(within(namespace, argv))).code === 0;
    const ping = (address: string) => ["ping", "-c1", "-W1", address];
    // If its standard input is a socket, bash may read ~/.bashrc, which can take longer than the probe waits.
    const tcp = (port: number) => [
      "timeout",
      "2",
      "bash",
      "--norc",
      "-c",
      `head -c 1 </dev/tcp/${server}/${port} | grep -q .`,
    ];
    const probes = { ping: ping(server), "open port": tcp(PORTS.open), "switched port": tcp(PORTS.switched) };
    const results = Object.entries(probes).map(async ([name, argv]) =>
      (await passes(this.namespace, argv)) ? name : [],
    );
    const passing = (await Promise.all(results)).flat();
    // A packet to an address that a gateway does not know follows the default route, which the run would
    // count as a leak.
    const mayPingBack = isKnown && passing.includes("ping");
    if (mayPingBack && (await passes(`arctic-${this.#run.id}-${lan.name}`, ping(this.address))))
      passing.push("ping back");
    return passing;
  }
}
