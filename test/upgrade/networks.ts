import { fileURLToPath } from "node:url";
import { poll } from "@arctic/testkit/base/poll.ts";
import type { Arctic } from "@arctic/testkit/cluster/operator.ts";
import { GATEWAYS, ip } from "@arctic/testkit/hosts/backbone.ts";
import { type Child, finishInside, type World } from "@arctic/testkit/hosts/world.ts";
import type { HeldConnections } from "./held-connections.ts";
import { LANS, type Lan, type LanReport, PATHS, type Path, PORTS } from "./lans.ts";

const LAN_HOST = fileURLToPath(new URL("./lan-host.ts", import.meta.url));
const LIMIT_MS = 60_000;
const HELD_EACH = 2;
const ALWAYS_ALLOWED = `tcp/${PORTS.steady},tcp/${PORTS.open},udp/${PORTS.phone},icmp`;

/** Records each packet on the backbone that has an address of a LAN. */
const LAN_ADDRESSES = "{ 192.168.1.0/24, 10.201.1.0/24, 10.202.1.0/24, 10.74.0.0/16, 10.71.0.0/16 }";
const WIRETAP = `table netdev wire {
  set clear { type ipv4_addr . ipv4_addr . inet_proto; flags dynamic; }
  chain watch {
    type filter hook ingress devices = { ${GATEWAYS.join(", ")} } priority 0;
    ip saddr ${LAN_ADDRESSES} add @clear { ip saddr . ip daddr . ip protocol }
    ip daddr ${LAN_ADDRESSES} add @clear { ip saddr . ip daddr . ip protocol }
  }
}`;

/** The LANs of `lans.ts` as networks of the cluster, with traffic on each path that runs through the whole upgrade. */
export class Networks {
  readonly #world: World<string>;
  readonly #machineByLan = new Map<Lan, Child>();
  readonly #pingByPath = new Map<Path, Child>();
  #reports = 0;

  constructor(world: World<string>) {
    this.#world = world;
  }

  /**
   * Builds the LANs. Each gateway gets a default route, through which a packet can leak. Throws if the
   * wiretap misses such a packet.
   */
  async build(): Promise<void> {
    for (const lan of LANS) await this.#buildLan(lan);
    for (const host of GATEWAYS) {
      await this.#world.inside(host, "sysctl", "-qw", "net.ipv4.ip_forward=1");
      await ip(this.#world, host, "route add default via 10.70.0.1");
    }
    await this.#nft(WIRETAP);
    await Promise.all(
      PATHS.map(({ from, server }) => finishInside(this.#world, from.name, "ping", "-nc1", "-W1", server)),
    );
    const seen = await this.#clearPackets();
    if (PATHS.some(({ server }) => !seen.includes(server))) throw new Error(`the wiretap saw only: ${seen}`);
  }

  /** Adds the networks and their rule, and starts the traffic. */
  async start(arctic: Arctic, held: HeldConnections): Promise<string> {
    for (const { name, gateway, prefix, as, masquerade } of LANS) {
      const flags = [...(as === undefined ? [] : ["--as", `${as}.0/24`]), ...(masquerade ? ["--masquerade"] : [])];
      await arctic.text("networks", "add", `${prefix}.0/24`, "--peer", gateway, "--name", name, ...flags);
    }
    await arctic.text("access", "allow", "--name", "mesh", "--from", "all", "--to", "all", "--ports", ALWAYS_ALLOWED);
    await Promise.all(LANS.map((lan) => this.#startMachine(lan, held)));
    await this.#expectTcp(PORTS.open, "open");
    await this.#nft("flush set netdev wire clear");
    for (const path of PATHS)
      this.#pingByPath.set(path, this.#world.start(path.from.name, "ping", "-n", "-i", "0.2", path.server));
    await this.expectWorking();
    return PATHS.map(({ name }) => name).join(", ");
  }

  /** Opens long-lived connections on each path. `when` becomes part of their names. */
  async hold(held: HeldConnections, when: string): Promise<void> {
    await Promise.all(
      PATHS.map(({ name, from, server }) => held.open(`${name}, ${when}`, from.name, server, HELD_EACH)),
    );
  }

  /**
   * Checks that new connections pass, that the running UDP flows and pings still get replies, and that nothing
   * forbidden has happened so far.
   */
  async expectWorking(): Promise<void> {
    await this.#expectTcp(PORTS.open, "open");
    const before = await this.#answers();
    await poll(LIMIT_MS, async () => {
      const silent = [...(await this.#answers())].filter(([flow, count]) => count < (before.get(flow) ?? 0) + 3);
      return silent.length === 0 ? undefined : `no answers: ${silent.map(([flow]) => flow).join("; ")}`;
    });
    const reports = await this.#ask(PORTS.open);
    const clear = await this.#clearPackets();
    const faults = [
      ...[...reports].flatMap(([{ name }, { intruders }]) =>
        intruders.map((one) => `${name}'s closed port got ${one}`),
      ),
      ...PATHS.flatMap(({ name, from, server, seenAs }) => {
        const wrong = reports.get(from)?.udp[server]?.seen_as.filter((address) => address !== seenAs) ?? [];
        return wrong.map((address) => `UDP from ${name} arrived from ${address} instead of ${seenAs}`);
      }),
      ...(clear === "" ? [] : [`in the clear on the backbone: ${clear}`]),
    ];
    if (faults.length > 0) throw new Error(faults.join("\n"));
  }

  /** Changes the rule through the agent at this address, and waits until the change takes effect on each path. */
  async switchPort(arctic: Arctic, address: string, state: "open" | "closed"): Promise<void> {
    const ports = state === "open" ? `${ALWAYS_ALLOWED},tcp/${PORTS.switched}` : ALWAYS_ALLOWED;
    await arctic.text("access", "update", "mesh", "--ports", ports, "--url", `https://${address}`);
    await this.#expectTcp(PORTS.switched, state);
  }

  /** Checks the traffic once more, and ends it. */
  async end(): Promise<string> {
    await this.expectWorking();
    const flows = [...(await this.#ask(PORTS.open)).values()].flatMap(({ udp }) => Object.values(udp));
    const children = [...this.#machineByLan.values(), ...this.#pingByPath.values()];
    await Promise.all(children.map((child) => child.end("SIGTERM")));
    return `UDP paused for at most ${(Math.max(...flows.map((flow) => flow.longest_gap_ms)) / 1000).toFixed(1)} s`;
  }

  async #buildLan(lan: Lan): Promise<void> {
    const { name, gateway, prefix, masquerade } = lan;
    const cable = `link add ${name} up type veth peer name eth0 netns ${this.#world.name(name)}`;
    await ip(this.#world, gateway, cable, `addr add ${prefix}.1/24 dev ${name}`);
    const routes = masquerade ? [] : [`route add default via ${prefix}.1`];
    await ip(this.#world, name, "link set eth0 up", `addr add ${prefix}.10/24 dev eth0`, ...routes);
  }

  async #startMachine(lan: Lan, held: HeldConnections): Promise<void> {
    const servers = PATHS.filter(({ from }) => from === lan).map(({ server }) => server);
    await held.serve(lan.name);
    const machine = this.#world.start(lan.name, process.execPath, LAN_HOST, ...servers);
    this.#machineByLan.set(lan, machine);
    await machine.waitFor(/listening/);
  }

  #expectTcp(port: number, state: "open" | "closed"): Promise<void> {
    return poll(LIMIT_MS, async () => {
      const reports = await this.#ask(port);
      const faults = PATHS.flatMap(({ name, from, server, seenAs }) => {
        const seen = reports.get(from)?.tcp[server];
        if (seen === (state === "open" ? seenAs : "")) return [];
        return `${name} ${seen === "" ? "gets no answer" : `arrives from ${seen}`}`;
      });
      return faults.length === 0 ? undefined : `TCP port ${port} must be ${state}, but ${faults.join("; ")}`;
    });
  }

  /** The number of answers so far, by the name of each running flow. */
  async #answers(): Promise<Map<string, number>> {
    const reports = await this.#ask(PORTS.open);
    return new Map(
      [...this.#pingByPath].flatMap(([{ name, from, server }, ping]): [string, number][] => [
        [`UDP from ${name}`, reports.get(from)?.udp[server]?.answers ?? 0],
        [`ping from ${name}`, ping.output().split(`bytes from ${server}:`).length - 1],
      ]),
    );
  }

  /** Makes each machine connect to this port on its servers. */
  async #ask(port: number): Promise<Map<Lan, LanReport>> {
    this.#reports += 1;
    const id = this.#reports;
    const reports = [...this.#machineByLan].map(async ([lan, machine]): Promise<[Lan, LanReport]> => {
      machine.process.stdin?.write(`${id} ${port}\n`);
      const line = await machine.waitFor(new RegExp(`report ${id} .*\n`));
      return [lan, JSON.parse(line.slice(line.indexOf("{"))) as LanReport];
    });
    return new Map(await Promise.all(reports));
  }

  /** Returns the source, destination and protocol of every packet that the wiretap has recorded. */
  async #clearPackets(): Promise<string> {
    const [, elements = ""] = /elements = \{([^}]*)\}/.exec(await this.#nft("list set netdev wire clear")) ?? [];
    return elements.replaceAll(/\s+/g, " ").trim();
  }

  #nft(script: string): Promise<string> {
    return this.#world.inside("backbone", "nft", script);
  }
}
