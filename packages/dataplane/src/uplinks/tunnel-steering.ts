import { familyOf } from "../gateway/uplink-routing.ts";
import { hook } from "../gateway/way-back.ts";
import type { Log } from "../linux/log.ts";
import type { NftGeneration } from "../linux/netlink/nft-generation.ts";
import type { Runner } from "../linux/runner.ts";
import { FAMILY } from "../nftables/nft-objects.ts";
import { STUN_PORT } from "../planning/allocation.ts";
import { UPLINKS_TABLE } from "../planning/names.ts";
import type { WireguardEndpoint } from "../tempest/wireguard.ts";

/**
 * Moves the tunnel between uplinks. WireGuard sends from the address at which it received last, and cannot be told another one. So
 * nftables rewrites the source, the routing rules follow it, and the peer roams there. The rules have a table of their own,
 * because a change must not wait for the reconciler.
 */

export interface Steering {
  readonly tunnelPort: number;
  readonly uplinks: readonly string[];
  /** The source for each peer that is proven to answer there. */
  readonly sources: readonly { readonly to: WireguardEndpoint; readonly from: string }[];
  /** The other peers keep their source, since their NAT may drop another one. They lose it only if it is in this list. */
  readonly evictions: readonly { readonly address: string; readonly to: string }[];
}

/** Pure. */
export function steeringRules({ tunnelPort, uplinks, sources, evictions }: Steering): string[] {
  const tunnel = `oifname { ${uplinks.map((name) => `"${name}"`).join(", ")} } udp sport { ${tunnelPort}, ${STUN_PORT} }`;
  const rule = (source: string, match: string): string => {
    const { ip } = FAMILY[familyOf(source)];
    return `${tunnel} ${ip} ${match} ${ip} saddr set ${source} accept`;
  };
  const byEndpoint = new Map(sources.map(({ to, from }) => [`${to.address} . ${to.port}`, from]));
  return [
    ...[...Map.groupBy(byEndpoint, ([, from]) => from)].map(([from, own]) =>
      rule(from, `daddr . udp dport { ${own.map(([endpoint]) => endpoint).join(", ")} }`),
    ),
    ...evictions.map(({ address, to }) => rule(to, `saddr ${address}`)),
  ];
}

export interface SteeringAccess {
  readonly runner: Runner;
  readonly generation: NftGeneration;
  readonly log: Log;
}

const TABLE = `inet ${UPLINKS_TABLE}`;
/** Before connection tracking, and before STUN and the probes get the tunnel's port. */
const HOOK = hook("route", "output", -310);

/** Removes the table, also one that a killed data plane left. */
export async function removeSteering({ runner, generation }: SteeringAccess): Promise<void> {
  if (generation.hasTable(UPLINKS_TABLE) === true) await runner.run(["nft", `delete table ${TABLE}`]);
}

export class SteeringTable {
  readonly #access: SteeringAccess;
  #wanted = "";
  #written = "";
  #generation: number | undefined;
  #writing: Promise<void> = Promise.resolve();

  constructor(access: SteeringAccess) {
    this.#access = access;
  }

  /** Calls `written` when the kernel has the rules, unless it had them already. Of several waiting changes, the last one counts. */
  set(rules: readonly string[], written: () => void): void {
    const lines = rules.map((rule) => `add rule ${TABLE} steer ${rule}`);
    const text = [`add table ${TABLE}`, `add chain ${TABLE} steer { ${HOOK} }`, `flush chain ${TABLE} steer`, ...lines];
    if (this.#wanted === text.join("\n")) return;
    this.#wanted = text.join("\n");
    this.#writing = this.#writing.then(() => this.#write()).then(written);
  }

  /** Writes the table again if another program has removed it. Fast. */
  repair(): void {
    const { generation } = this.#access;
    const before = this.#generation;
    this.#generation = generation.read();
    if (this.#generation === before || this.#written === "" || generation.hasTable(UPLINKS_TABLE) !== false) return;
    this.#written = "";
    this.#writing = this.#writing.then(() => this.#write());
  }

  async remove(): Promise<void> {
    this.#wanted = "";
    await this.#writing;
    await removeSteering(this.#access);
  }

  async #write(): Promise<void> {
    const text = this.#wanted;
    if (text === this.#written || text === "") return;
    const { code, stderr } = await this.#access.runner.run(["nft", "-f", "-"], text);
    this.#written = text;
    if (code !== 0) this.#access.log.error({ reason: stderr.trim() }, "tunnel_not_steered");
  }
}
