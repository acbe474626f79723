import { overlaps } from "@arctic/core/match";
import { type Cidr, formatCidr, isInCidr, parseAddress } from "../../base/addresses/cidr.ts";
import type { NeighbourProbe } from "../../base/linux/netlink/neighbour-probes.ts";
import type { ProbedMachines } from "../../plan/contract/gateway-report.ts";
import type { OwnNetwork } from "../../plan/contract/route-table.ts";
import type { HostInfo } from "../../plan/desired/host-info.ts";
import { addressesOn, linkInNetworkOf } from "../../plan/desired/host-links.ts";

/**
 * Detects whether this gateway still reaches a LAN that it shares with other gateways, its twins. Each gateway has the
 * kernel probe some of its neighbours, and the neighbours that its twins report (RFC 4861, 7.3). Silence alone proves
 * nothing, because machines get switched off. So a gateway yields a network only if a twin reaches the machines that
 * this gateway cannot reach. Pure.
 */

/** A row of the kernel's neighbour table. */
export interface Neighbour {
  readonly address: string;
  readonly link: string;
  /** As `ip` prints it, such as REACHABLE. */
  readonly state: string;
}

/** For each network, probe this many machines that answer, and as many that do not answer. */
const SAMPLE = 4;
/**
 * Wait this many rounds before yielding. A machine that has just stopped still counts as reached by a twin, until the
 * twin's probes and report catch up.
 */
const ROUNDS_TO_YIELD = 4;

type Host = Pick<HostInfo, "links" | "routes">;

export class TwinProbes {
  /** The twins' latest probe results. */
  twins: readonly ProbedMachines[] = [];
  probed: ProbedMachines = { reached: [], missed: [] };
  /** The networks that this gateway leaves to its twins. */
  yielded: ReadonlySet<string> = new Set();
  #asked: ReadonlySet<string> = new Set();
  #roundsByNetwork = new Map<string, number>();

  /** Evaluates the last round. Returns the probes of the next round. */
  round(networks: readonly OwnNetwork[], host: Host, neighbours: readonly Neighbour[]): NeighbourProbe[] {
    const linkOf = (address: string) => linkInNetworkOf(host.links, address)?.name;
    const rows = neighbours.filter(({ address, link }) => link === linkOf(address));
    const stateByAddress = new Map(rows.map(({ address, state }) => [address, state]));
    const isReached = (address: string): boolean => stateByAddress.get(address) === "REACHABLE";
    const reached = [...this.#asked].filter(isReached).sort();
    const missed = [...this.#asked].filter((address) => !isReached(address)).sort();
    const own = host.links.flatMap(addressesOn);
    const isProbeable = (text: string): boolean =>
      linkOf(text) !== undefined &&
      !own.some(({ value }) => value === parseAddress(text)?.value) &&
      !["PERMANENT", "NOARP"].includes(stateByAddress.get(text) ?? "");
    const theirs = this.twins.flatMap((twin) => twin.reached);
    const asked = new Set<string>();
    const yielded = new Set<string>();
    for (const { real, twins = [] } of networks) {
      const isMachine = machinesOf(real, host, twins);
      const lost = missed.filter((one) => isMachine(one) && theirs.includes(one));
      const kept = reached.filter((one) => isMachine(one) && !theirs.includes(one));
      const key = formatCidr(real);
      const rounds = lost.length > kept.length ? (this.#roundsByNetwork.get(key) ?? 0) + 1 : 0;
      const isCutOff = twins.some((one) => missed.includes(one)) && !twins.some(isReached);
      if (rounds >= (isCutOff ? 1 : ROUNDS_TO_YIELD) && reached.filter(isMachine).length <= lost.length)
        yielded.add(key);
      this.#roundsByNetwork.set(key, rounds);
      const some = (addresses: readonly string[]) =>
        [...new Set(addresses)].filter(isMachine).filter(isProbeable).slice(0, SAMPLE);
      const known = rows
        .filter(({ state }) => state !== "FAILED" && state !== "INCOMPLETE")
        .map(({ address }) => address);
      const unanswered = [...stateByAddress.keys()].filter((one) => !known.includes(one)).sort();
      const samples = [
        [...reached, ...known.sort()],
        [...lost, ...theirs],
        unanswered,
        this.twins.flatMap((twin) => twin.missed),
      ];
      for (const address of [...twins.filter(isProbeable), ...samples.flatMap(some)]) asked.add(address);
    }
    this.probed = { reached, missed };
    this.yielded = yielded;
    this.#asked = asked;
    return [...asked].map((address) => ({
      address,
      link: linkOf(address) ?? "",
      isResolved: ["REACHABLE", "STALE", "DELAY", "PROBE"].includes(stateByAddress.get(address) ?? ""),
    }));
  }
}

/**
 * Returns a test that accepts the network's machines, and the routers that lead to those of its machines that are not
 * the host's neighbours.
 */
function machinesOf(real: Cidr, { routes }: Host, twins: readonly string[]): (address: string) => boolean {
  const ways = routes.filter(({ network }) => network.prefix > 0 && overlaps(network, real));
  const routers = ways.flatMap(({ gateways = {} }) => Object.values(gateways));
  return (text) => {
    const address = parseAddress(text);
    return address !== undefined && !twins.includes(text) && (isInCidr(real, address) || routers.includes(text));
  };
}
