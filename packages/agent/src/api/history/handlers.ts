import type { History } from "@arctic/client/schema";
import { ENROLMENT_TYPES, Refusal, SCOPE_BY_TYPE } from "@arctic/controlplane/agent";
import { includesScope, isId, type PeerId, rfc3339FromMs } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import type { HistoryStore, Position } from "../../storage/history/history-store.ts";
import { type Call, type Handlers, relayTo, reply } from "../resources/context.ts";

const DEFAULT_PAGE = 100;
/** A page has to fit into a relayed response. */
const MAX_PAGE_CHARS = 300_000;

export const historyHandlers: Pick<Handlers, "getHistory"> = {
  getHistory: (call) => {
    const cursor = cursorFrom(call.query.cursor);
    // Each peer numbers its history itself, so only the peer that returned the first page can continue.
    if (cursor?.peer !== undefined && cursor.peer !== call.peer().identity.peerId) return relayTo(cursor.peer);
    try {
      return reply(pageBefore(call, cursor?.before));
    } catch (error) {
      throw new Refusal("CONFLICT", `this peer cannot read its history (${messageOf(error)}): ask another peer`);
    }
  },
};

function pageBefore({ context, caller, query, peer }: Call<"getHistory">, before: Position | undefined): History {
  const { limit = DEFAULT_PAGE } = query;
  const types = Object.entries(SCOPE_BY_TYPE).filter(([, scope]) => includesScope(caller?.scopes ?? [], scope));
  const found = context.history.read(
    types.map(([type]) => type).filter((type) => query.enrolled === "true" || !ENROLMENT_TYPES.includes(type)),
    before,
    limit + 1,
  );
  let chars = 0;
  const page = found.slice(0, limit).filter(({ change }) => {
    chars += JSON.stringify(change).length;
    return chars <= MAX_PAGE_CHARS;
  });
  const last = page.length < found.length ? page.at(-1) : undefined;
  return {
    changes: page.map(({ change }) => change),
    since: rfc3339FromMs(context.history.since() ?? context.clock.now()),
    gaps: gapsOf(context.history),
    next_cursor: last && [...last.position, peer().identity.peerId].join("-"),
  };
}

function gapsOf(store: HistoryStore): History["gaps"] {
  // Report an unbounded gap: with the latest changes missing, any rollback would leave some of them in force.
  if (store.failingSince !== undefined) return [{}];
  const since = store.since() ?? 0;
  return store
    .gaps()
    .filter(({ until }) => until >= since)
    .map(({ from, until }) => ({ from: from === 0 ? undefined : rfc3339FromMs(from), until: rfc3339FromMs(until) }));
}

function cursorFrom(text: string | undefined): { before: Position; peer: PeerId | undefined } | undefined {
  if (text === undefined) return undefined;
  const [, at, sequence, peer] = /^(\d{1,15})-(\d{1,15})(?:-(.+))?$/.exec(text) ?? [];
  if (at === undefined || (peer !== undefined && !isId("peer", peer)))
    throw new Refusal("INVALID_REQUEST", "query.cursor: not the next_cursor of a previous page");
  return { before: [Number(at), Number(sequence)], peer: peer as PeerId | undefined };
}
