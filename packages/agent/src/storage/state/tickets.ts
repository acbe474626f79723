import { bytes32, peerId } from "@arctic/client/schema";
import { type Millis, type PeerId, parseJson, type SignedRecord } from "@arctic/core";
import { StoreError } from "@arctic/core/host";
import { messageOf } from "@arctic/core/internal/base";
import * as z from "zod";
import type { Log } from "../../base/host/log.ts";
import { readSecretFile, removeFile, replaceSecretFile } from "../../base/host/secret-file.ts";
import { setAside } from "./agent-files.ts";

const ticketSchema = z.object({
  peer_id: peerId,
  key_half: bytes32,
  proof_hash: bytes32,
  /** The operator's decision. No other peer gets it before the ticket is redeemed. */
  admission: z.custom<SignedRecord>(),
  expires_at: z.int(),
  /** The host that redeemed the ticket. */
  host: bytes32.optional(),
  /** The operator's deletions of the networks that were prepared for the host. They are applied if no host joins. */
  endings: z.array(z.custom<SignedRecord>()).optional(),
});
export type OpenTicket = z.infer<typeof ticketSchema>;

/** A ticket for an operator. */
export interface OpenLogin {
  readonly credential: SignedRecord;
  readonly keyHalf: string;
  readonly proofHash: string;
  readonly expiresAt: Millis;
}

/**
 * The tickets that this peer has issued. Host tickets are in a separate file, outside the database and backups, so a
 * deleted ticket cannot come back. Operator tickets are never on disk, so a restart voids them.
 */
export class Tickets {
  readonly #path: string;
  #open: readonly OpenTicket[];
  #logins: readonly OpenLogin[] = [];
  onChange: () => void = () => {};

  constructor(path: string, log: Log) {
    this.#path = path;
    this.#open = readTickets(path, log);
  }

  /** The host tickets, including expired tickets that have not been ended yet. */
  get ofHosts(): readonly OpenTicket[] {
    return this.#open;
  }

  /** Returns the decision that each open ticket would put into force. */
  decisions(now: Millis): { readonly decision: SignedRecord; readonly expiresAt: Millis }[] {
    return [
      ...this.#open.map(({ admission, expires_at }) => ({ decision: admission, expiresAt: expires_at })),
      ...this.#logins.map(({ credential, expiresAt }) => ({ decision: credential, expiresAt })),
    ].filter(({ expiresAt }) => now < expiresAt);
  }

  addLogin(login: OpenLogin, now: Millis): void {
    this.#logins = [...this.#logins.filter(({ expiresAt }) => now < expiresAt), login];
    this.onChange();
  }

  findLogin(hash: string, now: Millis): OpenLogin | undefined {
    return this.#logins.find(({ proofHash, expiresAt }) => proofHash === hash && now < expiresAt);
  }

  /** Throws StoreError. */
  add(ticket: OpenTicket): void {
    this.#keep([...this.#open, ticket]);
  }

  /** Finds an unexpired ticket by the hash of its proof. */
  find(proofHash: string, now: Millis): OpenTicket | undefined {
    return this.#open.find(({ proof_hash, expires_at }) => proof_hash === proofHash && now < expires_at);
  }

  /** Attaches network deletions to the ticket that invites this peer. Throws StoreError. */
  addEndings(peer: PeerId, records: readonly SignedRecord[]): void {
    const withEndings = (ticket: OpenTicket) => ({ ...ticket, endings: [...(ticket.endings ?? []), ...records] });
    this.#keep(this.#open.map((ticket) => (ticket.peer_id === peer ? withEndings(ticket) : ticket)));
  }

  /** Binds the ticket to the host that redeems it. Returns once that is on disk. Throws StoreError. */
  bind(ticket: OpenTicket, host: string): void {
    this.#keep(this.#open.map((other) => (other === ticket ? { ...other, host } : other)));
  }

  /** Deletes the ticket for this peer or client. Throws StoreError. */
  forget(id: string): void {
    this.#logins = this.#logins.filter(({ credential }) => credential.id !== id);
    const rest = this.#open.filter(({ peer_id }) => peer_id !== id);
    try {
      this.#keep(rest);
    } catch {
      this.#keepOnFullDisk(rest);
    }
    this.onChange();
  }

  /**
   * Removes the file before writing it again. Removal needs no free space, so a restart cannot bring a withdrawn ticket
   * back.
   */
  #keepOnFullDisk(open: readonly OpenTicket[]): void {
    this.#keep([]);
    try {
      this.#keep(open);
    } catch {
      // The other tickets work until the agent restarts.
      this.#open = open;
    }
  }

  /** Call this when an invited peer has connected: its host no longer needs the ticket. */
  forgetPeer(peer: PeerId): void {
    try {
      if (this.#open.some(({ peer_id }) => peer_id === peer)) this.forget(peer);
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
    this.onChange();
  }
}

/**
 * Reads the tickets. A damaged file is treated as empty: it must not keep the agent from starting, and an operator can
 * invite the hosts again.
 */
function readTickets(path: string, log: Log): readonly OpenTicket[] {
  try {
    return z.array(ticketSchema).parse(parseJson(readSecretFile(path) ?? "[]"));
  } catch {
    setAside(path, "the open tickets are no longer valid: invite those hosts again", log);
    return [];
  }
}
