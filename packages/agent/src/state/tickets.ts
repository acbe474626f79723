import { type Millis, type PeerId, parseJson, type SignedRecord } from "@arctic/core";
import { StoreError } from "@arctic/core/host";
import * as z from "zod";
import { bytes32, peerId } from "../api/schema/fields.ts";
import { type Log, messageOf } from "../host/log.ts";
import { readSecretFile, removeFile, replaceSecretFile } from "../host/secret-file.ts";
import { setAside } from "./agent-files.ts";

const ticketSchema = z.object({
  peer_id: peerId,
  key_half: bytes32,
  proof_hash: bytes32,
  /** The operator's decision. No other peer gets it before the ticket is redeemed. */
  admission: z.custom<SignedRecord>(),
  expires_at: z.int(),
  /** The host that redeemed it. */
  host: bytes32.optional(),
});
export type OpenTicket = z.infer<typeof ticketSchema>;

/**
 * The tickets that are still open, in a file of their own. They are neither in the database nor in a backup, so a
 * deleted ticket is gone.
 */
export class Tickets {
  readonly #path: string;
  #open: readonly OpenTicket[];

  constructor(path: string, log: Log) {
    this.#path = path;
    this.#open = readTickets(path, log);
  }

  /** Throws StoreError. */
  add(ticket: OpenTicket): void {
    this.#keep([...this.#open, ticket]);
  }

  /** The ticket with this hash of its proof. */
  find(proofHash: string, now: Millis): OpenTicket | undefined {
    return this.#open.find(({ proof_hash, expires_at }) => proof_hash === proofHash && now < expires_at);
  }

  /** Whether an open ticket invites this peer. */
  isFor(peer: PeerId, now: Millis): boolean {
    return this.#open.some(({ peer_id, expires_at }) => peer_id === peer && now < expires_at);
  }

  /** Binds the ticket to the host that redeems it. Returns once that is on disk. Throws StoreError. */
  bind(ticket: OpenTicket, host: string): void {
    this.#keep(this.#open.map((other) => (other === ticket ? { ...other, host } : other)));
  }

  /** To be called every minute. It also retries deletions that the disk refused. */
  forgetExpired(now: Millis): void {
    this.#forget(({ expires_at }) => now >= expires_at);
  }

  /** To be called when the peer has connected: its host no longer needs the ticket. */
  forgetPeer(peer: PeerId): void {
    this.#forget(({ peer_id }) => peer_id === peer);
  }

  #forget(isOver: (ticket: OpenTicket) => boolean): void {
    try {
      this.#keep(this.#open.filter((ticket) => !isOver(ticket)));
    } catch (error) {
      // The ticket expires in any case.
      if (!(error instanceof StoreError)) throw error;
    }
  }

  #keep(open: readonly OpenTicket[]): void {
    if (open.length === this.#open.length && open.every((ticket, index) => ticket === this.#open[index])) return;
    try {
      if (open.length === 0) removeFile(this.#path);
      else replaceSecretFile(this.#path, JSON.stringify(open));
    } catch (error) {
      throw new StoreError("failed", messageOf(error));
    }
    this.#open = open;
  }
}

/** A damaged file counts as none: it must not keep the agent from starting, and an operator can invite again. */
function readTickets(path: string, log: Log): readonly OpenTicket[] {
  try {
    return z.array(ticketSchema).parse(parseJson(readSecretFile(path) ?? "[]"));
  } catch {
    setAside(path, "the open tickets are void: invite those hosts again", log);
    return [];
  }
}
