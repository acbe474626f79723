/** A device on the backbone, which connects with stock WireGuard. */

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { poll } from "@arctic/testkit/base/poll.ts";
import { plugIntoBackbone } from "@arctic/testkit/hosts/backbone.ts";
import { type Child, finishInside, type World } from "@arctic/testkit/hosts/world.ts";
import { LANS, type Lan, machineOf, PORTS } from "./lans.ts";

const LIMIT_MS = 60_000;
/** wg-quick gets a /run of its own. */
const WG_QUICK = 'mount -t tmpfs tmpfs /run; wg-quick up "$0"; echo is up; cat; wg-quick down "$0"';

/** The hosts of all laptops. */
export const LAPTOPS = ["phone", "laptop", "tablet", "enrolled"] as const;
type Name = (typeof LAPTOPS)[number];

type Probe = "ping" | "open port" | "switched port" | "ping back";

export class Laptop {
  /** The address inside the tunnel. A file may change it. */
  address: string;
  /** The name of the gateway that the laptop connects to. */
  readonly gateway: string;
  readonly #world: World<string>;
  readonly #name: string;
  #tunnel: Child | undefined;

  /** @param host the last byte of the laptop's addresses, on the backbone and inside the tunnel */
  static async plugIn(world: World<string>, name: Name, gateway: string, host: number): Promise<Laptop> {
    await plugIntoBackbone(world, name, host);
    return new Laptop(world, name, gateway, host);
  }

  private constructor(world: World<string>, name: Name, gateway: string, host: number) {
    this.#world = world;
    this.#name = name;
    this.gateway = gateway;
    this.address = `10.213.0.${host}`;
  }

  /** Connects with the text of a WireGuard file, in place of the previous file. */
  async connect(file: string): Promise<void> {
    await this.disconnect();
    this.address = /^Address = ([\d.]+)/m.exec(file)?.[1] ?? this.address;
    const path = join(this.#world.folder, `${this.#name}.conf`);
    await writeFile(path, file, { mode: 0o600 });
    this.#tunnel = this.#world.start(this.#name, "sh", "-ec", WG_QUICK, path);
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

  /** As `expectPassing`, for each LAN. A device reaches its own gateway's mapped LAN by the real addresses, so that LAN is left out. */
  async expectPassingEverywhere(wanted: readonly Probe[]): Promise<void> {
    const lans = LANS.filter(({ gateway, as }) => gateway !== this.gateway || as === undefined);
    await Promise.all(lans.map((lan) => this.expectPassing(lan, wanted)));
  }

  async #probe(lan: Lan, isKnown: boolean): Promise<string[]> {
    const server = machineOf(lan);
    const passes = async (host: string, argv: string[]) => (await finishInside(this.#world, host, ...argv)).code === 0;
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
    const results = Object.entries(probes).map(async ([name, argv]) => ((await passes(this.#name, argv)) ? name : []));
    const passing = (await Promise.all(results)).flat();
    // A packet to an address that a gateway does not know follows the default route, which the run would
    // count as a leak.
    const mayPingBack = isKnown && passing.includes("ping");
    if (mayPingBack && (await passes(lan.name, ping(this.address)))) passing.push("ping back");
    return passing;
  }
}
