/**
 * Indexes networks by name and address, so that finding conflicts among hundreds of networks does not compare all
 * pairs.
 */
import { type Cidr, type IpAddress, isInCidr } from "../encoding/cidr.ts";
import { overlaps } from "./match.ts";
import type { Network } from "./networks.ts";

interface Indexed extends Network {
  readonly addresses: Cidr;
  readonly isInternet: boolean;
}

/** The network that consists of one address. */
export function hostOf({ family, value }: IpAddress): Cidr {
  return { family, network: value, prefix: family === 4 ? 32 : 128 };
}

/** The indexed networks must not overlap, except for the internet. */
export class SiteIndex<Site extends Indexed> {
  readonly #sitesBySelector = new Map<string, Site[]>();
  readonly #names = new Set<string | undefined>();
  readonly #groups = new Set<string>();
  /** All networks except the internet, sorted by family and then by first address. */
  readonly #sorted: Site[] = [];

  add(site: Site): Site {
    for (const selector of new Set([site.name, site.device ?? site.name, ...site.groups])) {
      const sites = this.#sitesBySelector.get(selector) ?? [];
      sites.push(site);
      this.#sitesBySelector.set(selector, sites);
    }
    this.#names.add(site.name).add(site.first_name);
    for (const group of site.groups) this.#groups.add(group);
    if (!site.isInternet) this.#sorted.splice(this.#placeOf(site.addresses), 0, site);
    return site;
  }

  /** The networks that have this name, group or device, the oldest first. */
  named(selector: string): Site[] {
    return this.#sitesBySelector.get(selector) ?? [];
  }

  /** A quick check that returns false only if the network shares no name or address with an indexed network. */
  mayConflict({ name, groups, addresses, isInternet }: Site): boolean {
    if (isInternet || this.#groups.has(name) || [name, ...groups].some((word) => this.#names.has(word))) return true;
    return this.#neighboursOf(addresses).some((other) => overlaps(addresses, other.addresses));
  }

  /** True if a network, a group or a device has this name, or if a renamed network has kept it as its first name. */
  has(name: string): boolean {
    return this.#sitesBySelector.has(name) || this.#names.has(name);
  }

  /** The network that contains an address, unless that is the internet. */
  at(address: IpAddress): Site | undefined {
    return this.#neighboursOf(hostOf(address)).find(({ addresses }) => isInCidr(addresses, address));
  }

  #neighboursOf(addresses: Cidr): Site[] {
    const place = this.#placeOf(addresses);
    return this.#sorted.slice(Math.max(0, place - 1), place + 1);
  }

  #placeOf({ family, network }: Cidr): number {
    let low = 0;
    let high = this.#sorted.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      const other = (this.#sorted[middle] as Site).addresses;
      if (other.family === family ? other.network < network : other.family < family) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
