/** Validates named servers and forwarded domains against the state that a change set would produce. Pure. */

import {
  type Access,
  type ForwardedDomain,
  type NamedServer,
  type Network,
  networksOfDevice,
} from "@arctic/core/access";
import { parseAddress } from "@arctic/core/cidr";
import { fault, faultText } from "@arctic/core/faults";
import { answersItself, selectorsOf } from "@arctic/core/internal";
import { faultOfDomain } from "../names/forwarding.ts";
import { type Draft, type Edit, type EditRefusal, itemsAfter, untouched } from "../resources/draft.ts";

const MAX_LISTED = 5;

/** @param access the networks and servers after the edits */
export function* nameRefusals(draft: Draft, access: Access): Generator<EditRefusal> {
  const { present } = draft;
  if (present.servers.length + present.domains.length + draft.servers.length + draft.domains.length === 0) return;
  yield* refusalsOf(draft.networks, networkCheck(draft, access));
  yield* refusalsOf(draft.devices, deviceCheck(draft));
  yield* refusalsOf(draft.servers, serverCheck(draft, access));
  yield* refusalsOf(draft.domains, domainCheck(draft, access));
  yield* refusalsOf(draft.clusterDomain ? [draft.clusterDomain] : [], clusterDomainCheck(draft));
}

/** Returns the reason why an edit cannot be stored, or undefined. */
type Check<T> = (edit: Edit<T>) => string | undefined;

function* refusalsOf<T>(edits: readonly Edit<T>[], check: Check<T>): Generator<EditRefusal> {
  for (const edit of edits) {
    const message = check(edit);
    if (message !== undefined) yield { edit, code: "CONFLICT", message };
  }
}

function networkCheck(draft: Draft, access: Access): Check<Network> {
  const clashOf = clashCheck(draft);
  const strandedByNetwork = draft.networks.length === 0 ? undefined : strandedItems(draft, access);
  return ({ before, after }) => {
    const stranded = before && strandedByNetwork?.get(before.name);
    if (stranded === undefined) return after && clashOf(`the network ${after.name}`, before ? [before] : [], [after]);
    const remedy = `first move or delete ${stranded.length === 1 ? "it" : "them"}, or change both with arctic compose apply`;
    return `the network ${before?.name} would no longer contain ${listText(stranded)}: ${remedy}`;
  };
}

/** A device's addresses are not checked, because nothing may keep an operator from locking a device out. */
function deviceCheck(draft: Draft): Check<Draft["present"]["devices"][number]> {
  const clashOf = clashCheck(draft);
  return ({ before, after }) =>
    after && clashOf(`the device ${after.name}`, before ? networksOfDevice(before) : [], networksOfDevice(after));
}

/** Returns a function that refuses the names and groups that an item gains, if a server has them. */
function clashCheck({ present, servers }: Draft) {
  const serverNames = new Set(untouched(present.servers, servers).map(({ name }) => name));
  return (title: string, before: readonly Network[], after: readonly Network[]): string | undefined => {
    const had = before.flatMap(namesOf);
    const taken = after.flatMap(namesOf).find((name) => serverNames.has(name) && !had.includes(name));
    return taken && `${title} cannot use the name ${taken}, which a server has: choose another name`;
  };
}

function namesOf({ name, first_name = name, groups }: Network): string[] {
  return [name, first_name, ...groups];
}

/** Finds the unchanged servers and domains with an address that would be in no network, by that address's present network. */
function strandedItems({ present, servers, domains }: Draft, access: Access): Map<string, string[]> {
  const items = [
    ...untouched(present.servers, servers).map(({ name, addresses }) => ({ title: `the server ${name}`, addresses })),
    ...untouched(present.domains, domains).map(({ name, to }) => ({
      title: `the DNS server of ${name}`,
      addresses: to,
    })),
  ];
  const stranded = items.flatMap(({ title, addresses }) =>
    addresses.flatMap((text) => {
      const address = parseAddress(text);
      const lan = address && access.lanAt(address) === undefined ? present.access.lanAt(address) : undefined;
      return lan === undefined ? [] : { network: lan.name, text: `${title} (${text})` };
    }),
  );
  const groups = Map.groupBy(stranded, ({ network }) => network);
  return new Map([...groups].map(([network, group]) => [network, group.map(({ text }) => text)]));
}

function serverCheck(draft: Draft, access: Access): Check<NamedServer> {
  const { present } = draft;
  const clusterDomain = clusterDomainAfter(draft);
  const rulesBySelector = usersByName(untouched(present.rules, draft.rules), "rule", selectorsOf);
  // An exception stays with its server, even if something else takes over the name.
  const rulesByException = usersByName(untouched(present.rules, draft.rules), "rule", ({ except = [] }) => except);
  const domains = untouched(present.domains, draft.domains);
  const domainsByServer = usersByName(domains, "domain", ({ to }) => to);
  // An expired device, and a network that is not in force, keep their names.
  const devices = itemsAfter(present.devices, draft.devices).flatMap(networksOfDevice);
  const taken = new Set([...itemsAfter(present.networks, draft.networks), ...devices].flatMap(namesOf));
  const holdersByAlias = usersByName(
    itemsAfter(present.servers, draft.servers),
    "server",
    ({ aliases = [] }) => aliases,
  );
  const zones = itemsAfter(present.domains, draft.domains).map(({ name }) => name);
  return ({ before, after }) => {
    if (after === undefined) {
      const name = before?.name ?? "";
      const users = [
        ...((taken.has(name) ? rulesByException : rulesBySelector).get(name) ?? []),
        ...(domainsByServer.get(name) ?? []),
      ];
      return users.length === 0 ? undefined : `the server ${name} is in use: first change or delete ${listText(users)}`;
    }
    const { name } = after;
    if (isWithin(name, clusterDomain))
      return `the name ${name} ends in the cluster domain, which Arctic appends: leave out ${clusterDomain}`;
    const flaw = taken.has(name) ? ({ cause: "name_taken" } as const) : access.flawOfServer(after);
    if (flaw !== undefined) return `the server ${name}: ${faultText(fault("server_unusable", flaw))}`;
    const zone = after.aliases?.find((alias) => zones.includes(alias));
    if (zone !== undefined)
      return `${zone} is a forwarded domain, whose own servers answer for that name: choose another alias`;
    const shared = after.aliases?.find((alias) => (holdersByAlias.get(alias)?.length ?? 0) > 1);
    return (
      shared &&
      `${listText(holdersByAlias.get(shared) ?? [])} would share the alias ${shared}: give one server all the addresses`
    );
  };
}

function domainCheck(draft: Draft, access: Access): Check<ForwardedDomain> {
  const clusterDomain = clusterDomainAfter(draft);
  return ({ after }) => {
    if (after === undefined) return undefined;
    if (answersItself(after) ? after.name === clusterDomain : isWithin(after.name, clusterDomain))
      return `the gateways answer for ${clusterDomain} themselves, so ${after.name} cannot be forwarded: forward another domain, or first change the cluster domain with arctic names domain`;
    const flaw = faultOfDomain(access, after);
    return flaw && `the domain ${after.name}: ${faultText(flaw)}`;
  };
}

function clusterDomainCheck({ present, servers, domains }: Draft): Check<string> {
  return ({ before, after = "" }) => {
    if (after === before) return undefined;
    const domain = untouched(present.domains, domains).find((one) => !answersItself(one) && isWithin(one.name, after));
    if (domain !== undefined)
      return `the cluster domain ${after} would hide the forwarded domain ${domain.name}: choose another domain, such as arctic.${after}`;
    const server = untouched(present.servers, servers).find(({ name }) => isWithin(name, after));
    return (
      server &&
      `the name of the server ${server.name} ends in ${after}: choose another domain, or first delete that server`
    );
  };
}

function clusterDomainAfter({ present, clusterDomain }: Draft): string {
  return clusterDomain?.after ?? present.clusterDomain;
}

function isWithin(name: string, domain: string): boolean {
  return name === domain || name.endsWith(`.${domain}`);
}

/** Returns the titles of the items that refer to each name. */
function usersByName<T extends { readonly name: string }>(
  items: readonly T[],
  type: string,
  namesIn: (item: T) => readonly string[],
): Map<string, string[]> {
  const uses = items.flatMap((item) => [...new Set(namesIn(item))].map((used) => ({ used, item })));
  const groups = Map.groupBy(uses, ({ used }) => used);
  return new Map([...groups].map(([used, group]) => [used, group.map(({ item }) => `the ${type} ${item.name}`)]));
}

function listText(texts: readonly string[]): string {
  const more = texts.length - MAX_LISTED;
  return texts.slice(0, MAX_LISTED).join(", ") + (more > 0 ? ` and ${more} more` : "");
}
