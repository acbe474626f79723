import { faultKey, faultText } from "@arctic/core/faults";
import { hasBbr } from "../../base/linux/bbr.ts";
import type { Log } from "../../base/linux/log.ts";
import type { NftGeneration } from "../../base/linux/netlink/nft-generation.ts";
import type { Runner } from "../../base/linux/runner.ts";
import { FIND_CONFLICTS_TIMING } from "../../base/timing/diagnose.ts";
import type { PegasusServiceCounters } from "../../pegasus/contract.ts";
import { impactText, type ScopedFault } from "../../plan/contract/inspection.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import { RouteTable } from "../../plan/contract/route-table.ts";
import type { HostConfig, HostInfo } from "../../plan/desired/host-info.ts";
import { devicePortOf } from "../../plan/desired/host-info.ts";
import { type HostLink, isForeignLink } from "../../plan/desired/host-links.ts";
import type { DesiredState } from "../../plan/gateway/desired-state.ts";
import { withDeviceRoutes } from "../../plan/gateway/routing/devices.ts";
import { faultsFrom } from "./conflict-faults.ts";
import { readForeignChains } from "./foreign-ruleset.ts";

/** Access to this host, and its settings. */
export interface ConflictSearchOptions {
  readonly runner: Runner;
  readonly host: HostConfig;
}

/** The current plan and the state of the host. */
export interface HostState {
  readonly plan: NetworkPlan;
  readonly desired: DesiredState;
  readonly hostInfo: HostInfo;
}

export interface ConflictMonitorOptions extends ConflictSearchOptions {
  readonly generation: NftGeneration;
  readonly log: Log;
}

const keyOf = (found: ScopedFault): string => `${found.serviceId} ${faultKey(found)}`;

/** Stores and logs the current conflicts with other programs' rules and settings. */
export class ConflictMonitor {
  readonly #options: ConflictMonitorOptions;
  #conflicts: readonly ScopedFault[] = [];
  /** By a fault's key: its service's connection count when the fault appeared, or when nftables last changed. */
  readonly #connectedBefore = new Map<string, number>();
  #lastSearch: { readonly at: number; readonly nft: number | undefined; readonly desired: DesiredState } | undefined;

  constructor(options: ConflictMonitorOptions) {
    this.#options = options;
  }

  /**
   * Returns the conflicts that traffic has not disproved. A fault that says the firewall drops all TCP is disproved once
   * its service has made a connection.
   */
  standing(services: readonly Pick<PegasusServiceCounters, "serviceId" | "connects">[]): ScopedFault[] {
    const connected = new Map(services.map(({ serviceId, connects }) => [serviceId, connects?.connected ?? 0]));
    return this.#conflicts.filter((fault) => {
      const count = connected.get(fault.serviceId ?? "") ?? 0;
      const key = keyOf(fault);
      const before = Math.min(count, this.#connectedBefore.get(key) ?? count);
      this.#connectedBefore.set(key, before);
      return count === before || (fault.part !== "all" && fault.part !== "tcp");
    });
  }

  /**
   * Searches again only if nftables or the host has changed, or if the last search is old, because a search runs
   * several programs.
   */
  async update(host: HostState): Promise<void> {
    const { generation, log } = this.#options;
    const at = performance.now();
    const nft = generation.read();
    const last = this.#lastSearch;
    if (
      last !== undefined &&
      last.nft === nft &&
      last.desired === host.desired &&
      at - last.at < FIND_CONFLICTS_TIMING.searchEveryMs
    )
      return;
    this.#lastSearch = { at, nft, desired: host.desired };
    const known = new Set(this.#conflicts.map(keyOf));
    this.#conflicts = await findConflicts(this.#options, host);
    const current = new Set(this.#conflicts.map(keyOf));
    for (const key of known) if (last?.nft !== nft || !current.has(key)) this.#connectedBefore.delete(key);
    for (const conflict of this.#conflicts)
      if (!known.has(keyOf(conflict)))
        log.warn({ stops: impactText(conflict), reason: faultText(conflict) }, "conflict_found");
  }
}

/** Searches this host for other programs' conflicting rules and settings. Never throws. */
export async function findConflicts(
  options: ConflictSearchOptions,
  { plan, desired, hostInfo }: HostState,
): Promise<ScopedFault[]> {
  const { runner, host } = options;
  const services = plan.services.filter((service) => service.refuse === undefined);
  const devicePort = devicePortOf(plan, host);
  if (services.length === 0 && devicePort === undefined && desired.resolver === undefined) return [];
  const { links, routes } = withDeviceRoutes(plan, hostInfo, host);
  const foreign = links.filter((link) => link.isUp && isForeignLink(link));
  return faultsFrom({
    services,
    links,
    routes,
    devicePort,
    resolver: desired.resolver,
    interfaces: desired.interfaces,
    table: new RouteTable({ services: [], access: plan.access }),
    chains: await readForeignChains(runner),
    hasVeth: host.hasInnerNamespace,
    pegasusPort: host.pegasusPort,
    tunnelPort: desired.tunnel?.listenPort,
    hasBbr: hasBbr(),
    peersBehindVpn: await peersBehindVpn(runner, plan, foreign),
  });
}

const TUNNEL_KINDS: ReadonlySet<string> = new Set(["tun", "wireguard", "ppp", "ipip", "gre", "sit", "ip6tnl", "vti"]);

async function peersBehindVpn(
  runner: Runner,
  plan: NetworkPlan,
  links: readonly HostLink[],
): Promise<{ peer: string; address: string; link: string }[]> {
  const tunnels = new Map(links.filter(({ kind }) => TUNNEL_KINDS.has(kind)).map((link) => [link.name, link]));
  if (tunnels.size === 0) return [];
  const routes = plan.peers.map(async ({ name, addresses: [address] }) => {
    if (address === undefined) return [];
    const { stdout } = await runner.run(["ip", "route", "get", address]);
    const link = / dev (\S+)/.exec(stdout)?.[1] ?? "";
    return tunnels.has(link) ? [{ peer: name, address, link }] : [];
  });
  return (await Promise.all(routes)).flat();
}
