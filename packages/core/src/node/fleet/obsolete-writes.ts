/**
 * Admins list the writes of shared values that were replaced or deleted. Peers drop those writes, and refuse them if they come
 * back, so a deletion need not be kept as a record. The lists only grow, and they name no write that an admin has not seen lose.
 */

import { base64urlFromBytes } from "../../encoding/base64url.ts";
import { object } from "../../encoding/shape.ts";
import { decisionKind } from "../../kinds/define.ts";
import { issueRecord, type LiveRecord, recordKey, type SignedRecord, VERSION_PER_MS } from "../../registry/record.ts";
import type { Clients } from "../../trust/clients.ts";
import type { Decider } from "../../trust/sign-decision.ts";
import type { NodeState } from "../state/state.ts";
import { Dots, dotOf, dotsShape } from "./dots.ts";

/** The name ends in `!`, so that a peer that does not know the kind keeps the record. */
export const obsoleteKind = {
  ...decisionKind({ name: "obsolete!", checkId: () => undefined, shape: object({ dots: dotsShape }) }),
  recordBytes: 64 * 1024,
};

/** A new list absorbs all others once there are this many for each list that their union needs. */
const ABSORBED_FROM = 16;
/** The lists that arrive within this time share one pass over the registry. */
const SWEEP_AFTER_MS = 50;

interface Union {
  readonly clients: Clients;
  readonly dots: Dots;
  /** The lists to which later lists leave nothing to say. */
  readonly absorbed: readonly LiveRecord[];
}

const unionByLists = new WeakMap<readonly LiveRecord[], Union>();

function unionOf(lists: readonly LiveRecord[], clients: Clients): Union {
  const known = unionByLists.get(lists);
  if (known?.clients === clients) return known;
  const dots = new Dots();
  const absorbed = lists
    .filter((list) => clients.deciderOf(list, "peers.write") !== undefined)
    .sort((a, b) => b.version - a.version || (recordKey(a) < recordKey(b) ? 1 : -1))
    .filter((list) => {
      const news = Dots.from(list.body.dots).beyond(dots);
      dots.addAll(news);
      return news.rangeCount === 0;
    });
  const union = { clients, dots, absorbed };
  unionByLists.set(lists, union);
  return union;
}

/** @param lists the registry's live records of {@link obsoleteKind} */
export function obsoleteIn(lists: readonly LiveRecord[], clients: Clients): Dots {
  return unionOf(lists, clients).dots;
}

/** Signs the lists that add these dots to the held lists. */
export function signObsolete(by: Decider, added: Dots, held: readonly LiveRecord[], clients: Clients): SignedRecord[] {
  const { crypto, operator, customerId, now } = by;
  const { dots } = unionOf(held, clients);
  const news = added.beyond(dots);
  if (news.rangeCount === 0) return [];
  const isAbsorbing = held.length >= ABSORBED_FROM * Math.max(1, dots.encoded().length);
  const version = Math.max(Math.floor(now) * VERSION_PER_MS, ...held.map((list) => list.version + 1));
  return (isAbsorbing ? news.addAll(dots) : news).encoded().map((part) => {
    const head = { kind: obsoleteKind.name, id: base64urlFromBytes(crypto.randomBytes(12)), version, customerId };
    return issueRecord(crypto, operator, head, { body: { dots: part } });
  });
}

/** True for a listed write, and for a list that later lists have absorbed. */
export function isObsolete({ registry, latestAuthority: { clients } }: NodeState, record: SignedRecord): boolean {
  const lists = registry.live(obsoleteKind.name);
  if (lists.length === 0 || !("body" in record)) return false;
  if (record.kind === obsoleteKind.name) return unionOf([...lists, record], clients).absorbed.includes(record);
  return isSharedValue(record) && unionOf(lists, clients).dots.has(dotOf(record));
}

/** Drops the obsolete records shortly. */
export function scheduleSweep(state: NodeState): void {
  state.timers.setSooner("obsolete", SWEEP_AFTER_MS, () => {
    const { registry, authority } = state;
    const lists = registry.live(obsoleteKind.name);
    if (lists.length === 0) return;
    const { dots, absorbed } = unionOf(lists, authority.clients);
    for (const list of absorbed) registry.drop(recordKey(list));
    for (const { key, record } of registry.all())
      if ("body" in record && isSharedValue(record) && dots.has(dotOf(record))) registry.drop(key);
  });
}

function isSharedValue({ kind, owner }: SignedRecord): boolean {
  return kind.startsWith("app.") && !owner.startsWith("peer_");
}
