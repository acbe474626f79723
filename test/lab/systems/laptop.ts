import { Readable } from "node:stream";
import type { Checks } from "../checks.ts";
import { until } from "../command.ts";
import type { Host } from "../host.ts";
import { serverOf } from "../site.ts";

/** wg-quick reads only this folder under Ubuntu's AppArmor profile. */
const FILE = "/etc/wireguard/laptop.conf";
const ON_LAPTOP = "nsenter --net=/run/netns/laptop";
/** The ends of the laptop's cable. */
export const CABLE = { link: "laptop0", host: "172.30.0.1", laptop: "172.30.0.2" } as const;
/** A locked-out laptop must stay without an answer this many times in a row. */
const REFUSALS = 3;

/** `gateway` is the peer site-a with the network `a`, and `other` is site-b with the network `b`. */
export interface DeviceLab {
  readonly checks: Checks;
  readonly gateway: Host;
  readonly other: Host;
  readonly laptop: Laptop;
}

/** A laptop with the kernel's WireGuard. It is a namespace on an emulated host, because a container has this machine's kernel. */
export class Laptop {
  readonly #host: Host;

  constructor(host: Host) {
    this.#host = host;
  }

  async plugIn(): Promise<void> {
    await this.#host.run(`set -e; mkdir -p /etc/wireguard; ip netns add laptop
      ip link add ${CABLE.link} up type veth peer name eth0 netns laptop
      ip address add ${CABLE.host}/24 dev ${CABLE.link}`);
    await this.run(`ip link set eth0 up; ip address add ${CABLE.laptop}/24 dev eth0`);
    await this.run(`ip route add default via ${CABLE.host}`);
  }

  async unplug(): Promise<void> {
    await this.#host.run(`ip netns delete laptop; rm ${FILE}`);
  }

  run(script: string): Promise<string> {
    return this.#host.run(`${ON_LAPTOP} sh -ec '${script}'`);
  }

  /** Starts the tunnel afresh with this file, so that the laptop needs a new handshake. */
  async connect(file: string): Promise<void> {
    await this.run("ip link delete laptop 2>/dev/null || true");
    await this.#host.run(`umask 077; cat >${FILE}`, { input: Readable.from(`${file}\n`) });
    await this.run(`wg-quick up ${FILE}`);
    await this.#host.waitForOutput(`${ON_LAPTOP} ip -details link show laptop`, /^\s+wireguard /m);
  }

  async expectEcho(protocol: "TCP" | "UDP", site: Host): Promise<void> {
    const what = `${protocol} from the laptop to ${site.name}'s LAN is answered`;
    await until(what, 60 * this.#host.slowness, async () => (await this.#echoes(protocol, site)) || undefined);
  }

  /** Waits until the answers stop. Throws if they then return. */
  async expectSilence(protocol: "TCP" | "UDP", site: Host): Promise<void> {
    const what = `${protocol} from the laptop to ${site.name}'s LAN is refused`;
    await until(what, 60 * this.#host.slowness, async () => !(await this.#echoes(protocol, site)) || undefined);
    for (let count = 1; count < REFUSALS; count += 1)
      if (await this.#echoes(protocol, site)) throw new Error(`${what}, but only for a moment`);
  }

  async #echoes(protocol: "TCP" | "UDP", site: Host): Promise<boolean> {
    const { slowness } = this.#host;
    const socat = `timeout ${slowness} socat -t ${slowness} - ${protocol}:${serverOf(site)}:7000`;
    const line = `bash -c 'head -n 1 <(exec 2>/dev/null; echo hello | ${ON_LAPTOP} ${socat})'`;
    return (await this.#host.try(line)).output === "hello";
  }
}
