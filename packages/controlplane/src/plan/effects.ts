/** Says what a change does to traffic, people and files, by comparing two states. Every preview comes from here. Pure. */

import type { ChangeEffects } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import type { Access, AccessDifference, AnyDevice, ForwardedDomain, Gateways } from "@arctic/core/access";
import { accessDifference } from "@arctic/core/access";
import { formatAddress } from "@arctic/core/cidr";
import type { HostPorts } from "@arctic/core/internal";
import { placeholdersFor } from "../devices/enrolled.ts";
import { forwardersOf } from "../names/forwarding.ts";
import { type Named, namedIn, type ServiceTerms } from "../records/service-openings.ts";
import { accessIn, connectable } from "../resources/access.ts";
import type { State } from "../resources/state.ts";
import { itemsOf } from "../resources/state.ts";
import { hostPortsOf } from "./host-ports.ts";
import { newNames, withReferencesRenamed } from "./planner.ts";
import { reroutedBetween } from "./rerouting.ts";
import { serviceDifference } from "./service-effects.ts";

/** The facts outside the policy. Only an agent knows the optional facts. */
export interface Surroundings {
  readonly now: number;
  /** The most lines about opened and about closed access. */
  readonly limit?: number;
  readonly gateways?: Gateways;
  /** Whether a client that may ping a network can ping its gateways. Default: true. */
  readonly pingsGateways?: boolean;
  /** The cluster's services. Whether their routes need a rule depends on the networks and devices. */
  readonly services?: Readonly<Record<"before" | "after", readonly ServiceTerms[]>>;
  /** Returns the enrolled devices that count in a state. */
  enrolledIn?(state: State): readonly AnyDevice[];
  outdatedFilesIn?(state: State): ChangeEffects["outdated_files"];
}

export const NO_EFFECTS: ChangeEffects = {
  opens: [],
  closes: [],
  broken: [],
  locked_out: [],
  outdated_files: [],
};

/** In a preview, this id stands for a host that has no ticket yet. */
export const FUTURE_PEER = `peer_${"0".repeat(26)}` as PeerId;

/** What a service opens and closes beyond the rules. */
export type Opening = Pick<ChangeEffects, "opens" | "closes">;

/** Returns the effects of a change of one service. An absent service opens nothing. */
export function effectsBetween(before: Opening | undefined, after: Opening | undefined): ChangeEffects {
  const onlyIn = (field: keyof Opening, own: Opening | undefined, other: Opening | undefined) =>
    own?.[field].filter((line) => !other?.[field].includes(line)) ?? [];
  return {
    ...NO_EFFECTS,
    opens: [...onlyIn("opens", after, before), ...onlyIn("closes", before, after)],
    closes: [...onlyIn("opens", before, after), ...onlyIn("closes", after, before)],
  };
}

/** A rename has no effect. */
export function effects(present: State, after: State, surroundings: Surroundings): ChangeEffects {
  const { now, limit, gateways, pingsGateways = true, outdatedFilesIn } = surroundings;
  const before = underNewNames(present, after);
  // A placeholder must have the same address in both states.
  const groups = new Set([before, after].flatMap(({ delegatedGroups = [] }) => delegatedGroups));
  const people = placeholdersFor([...groups], [...itemsOf(before, "rule"), ...itemsOf(after, "rule")]);
  const allowedIn = (state: State): Allowed => {
    const { delegatedGroups: own = [] } = state;
    const delegated = people.filter((one) => own.length > 0 && one.groups.every((group) => own.includes(group)));
    return { access: accessIn(state, now, delegated), domains: itemsOf(state, "domain") };
  };
  const was = allowedIn(before);
  const is = allowedIn(after);
  const rerouted = gateways ? reroutedBetween(was.access, is.access, gateways) : [];
  const byRules = differenceOf(was, is, limit, hostPortsOf(gateways, pingsGateways));
  const { services = { before: [], after: [] } } = surroundings;
  const byServices = serviceDifference(
    { services: services.before, named: namedAt(before, was) },
    { services: services.after, named: namedAt(after, is) },
    limit,
  );
  return {
    ...(rerouted.length > 0 && { rerouted }),
    opens: [...byRules.opens, ...byServices.opens],
    closes: [...byRules.closes, ...byServices.closes],
    broken: brokenRules(was.access, is.access, after),
    locked_out: lockedOut(before, after, surroundings),
    outdated_files: added(outdatedFilesIn?.(before), outdatedFilesIn?.(after)),
  };
}

const namedAt = (state: State, { access }: Allowed): Named =>
  namedIn({ access, deviceRange: itemsOf(state, "range")[0]?.cidr, delegation: itemsOf(state, "delegation")[0] });

function underNewNames(before: State, after: State): State {
  const names = new Map([
    ...newNames(before.subjects, after.subjects, "network"),
    ...newNames(before.subjects, after.subjects, "device"),
  ]);
  const subjects = before.subjects.map((subject) => {
    const name = ["network", "device"].includes(subject.type) ? names.get(String(subject.settings.name)) : undefined;
    return name === undefined
      ? withReferencesRenamed(subject, names)
      : { ...subject, settings: { ...subject.settings, name } };
  });
  return { ...before, subjects };
}

/** Everything that allows traffic between networks. */
interface Allowed {
  readonly access: Access;
  readonly domains: readonly ForwardedDomain[];
}

/** Returns the access that opens and closes between two states, including DNS to the servers of forwarded domains. */
export function differenceOf(before: Allowed, after: Allowed, limit?: number, hostPorts?: HostPorts): AccessDifference {
  const { opens, closes } = accessDifference(before.access, after.access, limit, hostPorts);
  const was = forwardingLines(before);
  const is = forwardingLines(after);
  const beyond = (lines: Map<string, string>, others: Map<string, string>) =>
    [...lines].flatMap(([address, line]) => (others.has(address) ? [] : line));
  return { opens: [...opens, ...beyond(is, was)], closes: [...closes, ...beyond(was, is)] };
}

/** Returns a line for the address of each DNS server. */
function forwardingLines({ access, domains }: Allowed): Map<string, string> {
  const servers = domains.flatMap((domain) => forwardersOf(access, domain));
  return new Map(
    servers.map(({ address, lan }) => {
      const text = formatAddress(address);
      return [text, `all gateways → ${lan.name} (${text}/${address.family === 4 ? 32 : 128}): tcp/53,udp/53`];
    }),
  );
}

/** Finds the rules with a selector that loses its last network. A suspended or expired device can return, and counts. */
function brokenRules(was: Access, is: Access, after: State): string[] {
  const selects = (access: Access, selector: string) => access.select(selector).addresses.length > 0;
  let lasting: Access | undefined;
  return itemsOf(after, "rule").flatMap((rule) => {
    const lost = [...rule.from, ...rule.to].find((selector) => {
      if (selects(is, selector) || !selects(was, selector)) return false;
      lasting ??= accessIn(after);
      return !selects(lasting, selector);
    });
    if (lost === undefined) return [];
    const empty = is.select(lost).isGateway ? "a gateway without a known address" : "a group without members";
    const [fault = `refers to ${lost}, ${empty}`] = is.flawOfRule({ ...rule, from: [], to: [lost] }) ?? [];
    return `the rule ${rule.name} then ${fault}`;
  });
}

/** An enrolled device that loses all its groups can only sign in, so it counts as locked out. */
function lockedOut(before: State, after: State, { now, enrolledIn }: Surroundings): ChangeEffects["locked_out"] {
  const admittedIn = (state: State): AnyDevice[] => {
    const enrolled = enrolledIn?.(state).filter(({ person }) => person?.groups.length) ?? [];
    return connectable([...itemsOf(state, "device"), ...enrolled], state, now);
  };
  const remaining = new Set(admittedIn(after).map(({ name }) => name));
  return admittedIn(before)
    .filter(({ name }) => !remaining.has(name))
    .map(({ name, person }) => ({ device: name, person: person?.name }));
}

function added<T>(before: readonly T[] = [], after: readonly T[] = []): T[] {
  const known = new Set(before.map((item) => JSON.stringify(item)));
  return after.filter((item) => !known.has(JSON.stringify(item)));
}
