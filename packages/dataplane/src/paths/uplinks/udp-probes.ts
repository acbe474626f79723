import { createHash, randomBytes } from "node:crypto";
import { formatAddress, type IpAddress, parseAddress } from "../../base/addresses/cidr.ts";
import { UDP_PROBES_TIMING } from "../../base/timing/uplinks.ts";
import { decodeStun, encodeStun, type ProbeCounts } from "../../pegasus/paths/stun.ts";
import { type Datagram, WildcardUdpPort } from "../../pegasus/paths/wildcard-udp-port.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import { UPLINK_PROBE_PORT } from "../../plan/desired/allocation.ts";
import { UPLINK_PROBE_PREFIX } from "../../plan/desired/names.ts";
import { endpointText, type WireguardEndpoint } from "../../tempest/wireguard.ts";

/**
 * Sends the probes of uplinks, and answers the probes of peers. A probe is a STUN binding request (RFC 8489) to the
 * peer's tunnel port. Its transaction id has three parts of four bytes each: a prefix, a hash of the receiver's peer
 * id, and random bytes. A host answers only probes with its own hash, so a port scan gets no answer.
 */

export interface UdpProbe {
  /**
   * One of this host's addresses. Defaults to the address at which the peer's own probes arrive. If that is unknown,
   * routing chooses the source.
   */
  readonly from?: string;
  readonly to: WireguardEndpoint;
  readonly peerId: string;
  /** Whether the peer counts the probe, and includes its counts in the answer. */
  readonly isCounted?: boolean;
  /** The request is padded to this length. The response has no padding. */
  readonly paddedBytes?: number;
}

export interface Answering {
  /** Whether to answer probes that arrive at this address. */
  answersAt(address: string): boolean;
  countsFor(from: WireguardEndpoint): Omit<ProbeCounts, "probes">;
}

/** Called with this host's address as the peer sees it. */
type Answered = (seen: string, counts: ProbeCounts | undefined) => void;

/** A peer's endpoint that has sent counted probes. */
interface Sender {
  readonly probes: number;
  /** The address of this host to which the peer sends. The tunnel uses the same address. */
  readonly at: IpAddress;
}

const MAX_COUNTED_SENDERS = 4_096;

export class UdpProbes {
  readonly #answering: Answering;
  readonly #senderByEndpoint = new Map<string, Sender>();
  #port: WildcardUdpPort | undefined;
  /** Ordered from oldest to newest. */
  readonly #waitingById = new Map<string, { readonly sentAt: number; readonly answered: Answered }>();
  #plan: NetworkPlan | undefined;
  #ownPrefix = "";

  constructor(answering: Answering) {
    this.#answering = answering;
  }

  /** Opens the port if the plan has peers, and closes it otherwise. */
  follow(plan: NetworkPlan): void {
    this.#plan = plan;
    this.#ownPrefix = prefixFor(plan.peer_id);
    if (plan.peers.length === 0) this.close();
    else this.#port ??= new WildcardUdpPort(UPLINK_PROBE_PORT, (datagram) => this.#receive(datagram));
  }

  /** Sends a probe, and calls `answered` if the peer answers. */
  ask(probe: UdpProbe, answered: Answered): void {
    const sentAt = performance.now();
    for (const [id, waiting] of this.#waitingById) {
      if (sentAt - waiting.sentAt < UDP_PROBES_TIMING.answerMs) break;
      this.#waitingById.delete(id);
    }
    this.#waitingById.set(this.#request(probe), { sentAt, answered });
  }

  /** Asks the peer to send a packet to another address of this host. The peer's NAT then lets that address in. */
  invite(probe: UdpProbe, address: string): void {
    this.#request(probe, address);
  }

  close(): void {
    this.#port?.close();
    this.#port = undefined;
  }

  #request({ from, to, peerId, isCounted = false, paddedBytes }: UdpProbe, username?: string): string {
    const id = prefixFor(peerId) + randomBytes(4).toString("hex");
    const request = encodeStun(
      { type: "request", id, isCounted, ...(username === undefined ? {} : { username }) },
      paddedBytes,
    );
    if (from !== undefined) this.#send(request, to, parseAddress(from));
    // Retry without a source, because the host may have lost the address at which the peer's probes arrived.
    else if (!this.#send(request, to, this.#senderByEndpoint.get(endpointText(to))?.at)) this.#send(request, to);
    return id;
  }

  #send(bytes: Buffer, to: WireguardEndpoint, source?: IpAddress): boolean {
    const address = parseAddress(to.address);
    return address !== undefined && this.#port?.send(bytes, { address, port: to.port }, source) === true;
  }

  #receive({ bytes, from: seen, at }: Datagram): void {
    const message = decodeStun(bytes);
    if (message === undefined || seen.port === 0) return;
    if (message.type === "response") {
      this.#waitingById.get(message.id)?.answered(formatAddress(message.seen.address), message.counts);
      this.#waitingById.delete(message.id);
      return;
    }
    if (!message.id.startsWith(this.#ownPrefix) || !this.#answering.answersAt(formatAddress(at))) return;
    const from = { address: formatAddress(seen.address), port: seen.port };
    const to = message.username === undefined ? from : this.#invited(from.address, message.username);
    const counts = message.isCounted === true ? { counts: this.#count(from, at) } : {};
    const response = encodeStun({ type: "response", id: message.id, seen, ...counts });
    if (to !== undefined) this.#send(response, to, at);
  }

  #count(from: WireguardEndpoint, at: IpAddress): ProbeCounts {
    const key = endpointText(from);
    const probes = (this.#senderByEndpoint.get(key)?.probes ?? 0) + 1;
    if (this.#senderByEndpoint.size >= MAX_COUNTED_SENDERS) this.#senderByEndpoint.clear();
    this.#senderByEndpoint.set(key, { probes, at });
    return { probes, ...this.#answering.countsFor(from) };
  }

  /** Returns the tunnel's port at `address`, if the same peer has announced both `sender` and `address`. */
  #invited(sender: string, address: string): WireguardEndpoint | undefined {
    const peer = this.#plan?.peers.find(({ addresses }) => addresses.includes(sender) && addresses.includes(address));
    return peer?.tunnel && { address, port: peer.tunnel.port };
  }
}

const prefixFor = (peerId: string): string =>
  UPLINK_PROBE_PREFIX + createHash("sha256").update(peerId).digest("hex").slice(0, 8);
