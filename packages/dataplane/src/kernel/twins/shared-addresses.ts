import { formatAddress, type IpAddress, isInCidr, parseCidr } from "../../base/addresses/cidr.ts";
import { SHARED_ADDRESSES_TIMING } from "../../base/timing/twins.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";

/**
 * Remembers the shared addresses that this gateway has had. An address that leaves this gateway has probably moved to
 * its twin, so it counts as the twin's until the twin has had time to report it. Otherwise this gateway would allow
 * traffic to the address in the meantime. Pure.
 */
export class SharedAddresses {
  /** When to forget each address. Infinite while the host has the address. */
  readonly #untilByAddress = new Map<string, { readonly address: IpAddress; until: number }>();
  #last: { readonly plan: NetworkPlan; readonly amended: NetworkPlan } | undefined;

  /** Records the host's current addresses. */
  note(addresses: readonly IpAddress[], now: number): void {
    const before = [...this.#untilByAddress.keys()].join();
    for (const known of this.#untilByAddress.values())
      known.until = Math.min(known.until, now + SHARED_ADDRESSES_TIMING.rememberMs);
    for (const address of addresses)
      this.#untilByAddress.set(formatAddress(address), { address, until: Number.POSITIVE_INFINITY });
    for (const [text, { until }] of this.#untilByAddress) if (until <= now) this.#untilByAddress.delete(text);
    if (before !== [...this.#untilByAddress.keys()].join()) this.#last = undefined;
  }

  /**
   * Adds the host's current and recent addresses to the addresses of its twins. The current addresses still count as
   * the host's own.
   */
  amend(plan: NetworkPlan): NetworkPlan {
    if (plan.access?.networks.some(({ twin_addresses }) => twin_addresses !== undefined) !== true) return plan;
    if (this.#last?.plan === plan) return this.#last.amended;
    const networks = plan.access.networks.map((network) => {
      const real = parseCidr(network.cidr);
      if (real === undefined || network.twin_addresses === undefined) return network;
      const own = [...this.#untilByAddress].flatMap(([text, { address }]) => (isInCidr(real, address) ? text : []));
      return { ...network, twin_addresses: [...new Set([...network.twin_addresses, ...own])] };
    });
    this.#last = { plan, amended: { ...plan, access: { ...plan.access, networks } } };
    return this.#last.amended;
  }
}
