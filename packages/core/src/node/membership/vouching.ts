import * as LIMITS from "../../base/limits.ts";
import { MINUTE_MS, type Millis, msFromRfc3339 } from "../../base/time.ts";
import { base64urlFromBytes, bytesFromBase64url } from "../../encoding/base64url.ts";
import type { JsonValue } from "../../encoding/json.ts";
import { checkVoucher, complaintOfVoucher, issueVoucher, type Voucher } from "../../trust/voucher.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";

const CHECK_EVERY_MS = 10 * MINUTE_MS;
const GIVEN_AT_MOST_EVERY_MS = MINUTE_MS;

/**
 * Exchanges vouchers. A newcomer keeps its voucher, even across restarts, while there is a member that it has not met.
 * In the last six hours before the voucher expires, the newcomer asks a linked member for a new voucher.
 */
export class Vouching {
  readonly #state: NodeState;
  /** When this peer last gave the other side a voucher. Monotonic. */
  readonly #given = new PerLink((): { at: Millis } => ({ at: Number.NEGATIVE_INFINITY }));

  constructor(state: NodeState) {
    this.#state = state;
    if (state.flags.voucher !== undefined) this.#check(state.flags.voucher);
  }

  /** Sends a voucher to the peer on a link. */
  give(link: Link): void {
    const { crypto, identity, customerId, now, outbox } = this.#state;
    const newcomer = { peerId: link.peer, publicKey: link.publicKey };
    const voucher = issueVoucher(crypto, identity, newcomer, customerId, now.wall);
    this.#given.of(link).at = now.monotonic;
    outbox.send(link.id, { type: "voucher", voucher: voucher as never });
  }

  /** Answers a member that asks for a new voucher, at most once a minute. */
  handleWanted(link: Link): void {
    if (this.#state.now.monotonic >= this.#given.of(link).at + GIVEN_AT_MOST_EVERY_MS) this.give(link);
  }

  /** Keeps a voucher from the other side of a link if that side signed it for this peer and it is valid. */
  receive(link: Link, value: JsonValue): void {
    const { crypto, customerId, now, self } = this.#state;
    const checked = checkVoucher(crypto, value, link.publicKey, customerId, now.wall);
    if (!checked.ok || checked.value.signer !== link.peer || checked.value.peer_id !== self) return;
    this.#state.setFlags({ voucher: checked.value });
    this.#checkLater(checked.value);
  }

  /** Returns the value from a handshake as a voucher, if it has a voucher's shape. */
  read(value: unknown): Voucher | undefined {
    return complaintOfVoucher(value) === undefined ? (value as Voucher) : undefined;
  }

  /** True if a guest showed a voucher for its id and key that a member signed. */
  isVouched({ voucher, peer, publicKey }: Link): boolean {
    const state = this.#state;
    if (voucher === undefined || voucher.peer_id !== peer || voucher.public_key !== base64urlFromBytes(publicKey))
      return false;
    const signerKey = bytesFromBase64url(state.keyByOwner.get(voucher.signer) ?? "");
    if (signerKey === undefined || !state.isMember(voucher.signer)) return false;
    return checkVoucher(state.crypto, voucher, signerKey, state.customerId, state.now.wall).ok;
  }

  #checkLater(voucher: Voucher): void {
    this.#state.timers.set("voucher", CHECK_EVERY_MS, () => this.#check(voucher));
  }

  /** Drops the voucher if it is no longer needed, or asks for a new voucher if it expires soon. */
  #check(voucher: Voucher): void {
    const { now } = this.#state;
    if (!this.#isNeeded()) this.#state.setFlags({ voucher: undefined });
    else {
      if (now.wall >= (msFromRfc3339(voucher.expires_at) ?? 0) - LIMITS.voucherRefreshMs) this.#ask(voucher);
      this.#checkLater(voucher);
    }
  }

  /**
   * True while there is a member that this peer has not met. That member may not have heard of this peer's admission.
   */
  #isNeeded(): boolean {
    const { self, book } = this.#state;
    return this.#state.members().some((peer) => peer !== self && book.get(peer)?.lastHandshakeAt === undefined);
  }

  #ask(voucher: Voucher): void {
    const links = this.#state.links.inUse().filter(({ peer }) => this.#state.isMember(peer));
    const asked = links.find(({ peer }) => peer === voucher.signer) ?? links[0];
    if (asked !== undefined) this.#state.outbox.send(asked.id, { type: "voucher_wanted" });
  }
}
