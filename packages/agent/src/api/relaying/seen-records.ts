/**
 * Gives a caller read-your-writes consistency across agents. The answer to a write names the records that it stored,
 * the caller repeats those names, and an agent that lacks one of the records waits for gossip to deliver it.
 */

import { type OwnerId, recordKey, type SignedRecord } from "@arctic/core";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { Answer } from "../http/message.ts";

/** The header of requests and answers: `KIND|OWNER|ID|VERSION` for each record, separated by commas. */
export const SEEN_HEADER = "x-arctic-seen";

/** Gossip sends the records of one write together, so the last few stand for all of them. */
const MAX_PER_ANSWER = 3;
const MAX_PER_REQUEST = 16;
const MAX_MISSED = 256;
const WAIT_MS = 2_000;

const MARK = /^[a-z][a-z0-9._!-]{0,63}\|\w{1,128}\|[\w.:-]{1,128}\|\d{1,16}$/;

/** Returns the well-formed entries of the header, or `undefined` if there are none. */
export function seenIn(text: string | null | undefined): string | undefined {
  return marksIn(text).join(",") || undefined;
}

function marksIn(text: string | null | undefined): string[] {
  const marks = (text ?? "").split(",").map((mark) => mark.trim());
  return marks.filter((mark) => MARK.test(mark)).slice(-MAX_PER_REQUEST);
}

/** Performs a write. If it succeeds, its answer names the records that this peer, or the peer behind it, has stored. */
export async function withStoredRecords(peer: LocalPeer | undefined, write: () => Promise<Answer>): Promise<Answer> {
  let stored: SignedRecord[] = [];
  const unsubscribe = peer?.subscribe((notice) => {
    if (notice.type === "applied") stored = [...stored, ...notice.records].slice(-MAX_PER_ANSWER);
  });
  const answer = await write().finally(unsubscribe);
  const own = stored.map((record) => `${recordKey(record)}|${record.version}`);
  const marks = new Set([...marksIn(answer.headers?.[SEEN_HEADER]), ...own]);
  if (answer.status >= 300 || marks.size === 0) return answer;
  return { ...answer, headers: { ...answer.headers, [SEEN_HEADER]: [...marks].join(",") } };
}

/** Delays requests until this peer holds the records that their callers have seen elsewhere. */
export class SeenRecords {
  /** Records that did not arrive in time. A peer that is cut off waits for each of them only once. */
  readonly #missed = new Set<string>();

  /** Resolves when the peer holds each record of the header or a later version of it, or after two seconds. */
  async waitFor(peer: LocalPeer, header: string | null): Promise<void> {
    const wanted = marksIn(header).filter((mark) => !this.#missed.has(mark));
    const lacking = () => wanted.filter((mark) => !isHeld(peer, mark));
    if (lacking().length === 0) return;
    await new Promise<void>((resolve) => {
      const end = () => {
        cancel();
        unsubscribe();
        resolve();
      };
      const cancel = peer.clock.after(WAIT_MS, end);
      const unsubscribe = peer.subscribe(({ type }) => {
        if (type === "stopped" || (type === "applied" && lacking().length === 0)) end();
      });
    });
    if (this.#missed.size > MAX_MISSED) this.#missed.clear();
    for (const mark of lacking()) this.#missed.add(mark);
  }
}

function isHeld({ node }: LocalPeer, mark: string): boolean {
  const [kind = "", owner = "", id = "", version] = mark.split("|");
  return (node.registry.get(kind, owner as OwnerId, id)?.version ?? 0) >= Number(version);
}
