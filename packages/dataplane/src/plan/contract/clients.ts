import { contains } from "@arctic/core/match";
import { type Cidr, formatCidr, type IpAddress, moved, Prefixes, parseCidr } from "../../base/addresses/cidr.ts";
import type { Leg } from "./legs.ts";
import type { PlanAccess } from "./plan.ts";

/**
 * The sources of the routes between networks that name no source. The legs of one entry share one list, so a plan grows
 * with the number of networks and devices, and not with their pairs.
 */

type Mapping = Readonly<Record<"real" | "seen", Cidr>>;

export class Clients {
  /** The clients of this host's entry legs, in real addresses. */
  readonly own: readonly Cidr[];
  /** The clients of each peer's exit legs, in mapped addresses. */
  readonly byPeer: ReadonlyMap<string, readonly Cidr[]>;
  #index: { readonly prefixes: Prefixes; readonly entriesByCidr: Map<string, { entry: string }[]> } | undefined;

  /** @param cannotMap whether to leave out the mapped networks of this host */
  constructor(clients: PlanAccess["clients"], mapped: readonly Mapping[], cannotMap: boolean) {
    this.own = parsed(clients?.own).flatMap((cidr) => {
      const network = mapped.find(({ seen }) => contains(seen, cidr));
      if (network === undefined) return cidr;
      return cannotMap ? [] : moved(cidr, network.seen, network.real);
    });
    this.byPeer = new Map(Object.entries(clients?.by_peer ?? {}).map(([peerId, texts]) => [peerId, parsed(texts)]));
  }

  of({ role, peerId }: Leg): readonly Cidr[] {
    return role === "entry" ? this.own : (this.byPeer.get(peerId) ?? []);
  }

  /** Returns a test for whether an address is a client of a leg. */
  testFor(address: IpAddress): (leg: Leg) => boolean {
    this.#index ??= this.#buildIndex();
    const { prefixes, entriesByCidr } = this.#index;
    const found = prefixes.around(address).flatMap((cidr) => entriesByCidr.get(formatCidr(cidr)) ?? []);
    return ({ role, peerId }) => found.some(({ entry }) => entry === (role === "entry" ? THIS_HOST : peerId));
  }

  #buildIndex() {
    const lists = [[THIS_HOST, this.own] as const, ...this.byPeer];
    const members = lists.flatMap(([entry, list]) => list.map((cidr) => ({ entry, cidr })));
    return {
      prefixes: new Prefixes(members.map(({ cidr }) => cidr)),
      entriesByCidr: Map.groupBy(members, ({ cidr }) => formatCidr(cidr)),
    };
  }
}

const THIS_HOST = "";

const parsed = (texts: readonly string[] = []): Cidr[] => texts.flatMap((text) => parseCidr(text) ?? []);
