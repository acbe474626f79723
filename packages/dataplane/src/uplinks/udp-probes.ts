import { createHash, randomBytes } from "node:crypto";
import { formatAddress, parseSocketAddress } from "../addresses/cidr.ts";
import type { NetworkPlan } from "../contract/plan.ts";
import { decodeStun, encodeStun, type ProbeCounts } from "../pegasus/paths/stun.ts";
import { UdpPort } from "../pegasus/paths/udp-port.ts";
import { LINE_PROBE_PORT } from "../planning/allocation.ts";
import { LINE_PROBE_PREFIX } from "../planning/names.ts";
import { endpointText, type WireguardEndpoint } from "../tempest/wireguard.ts";

/**
 * Sends the probes of uplinks, and answers those of peers. A probe is a STUN binding request (RFC 8489) to the peer's tunnel port.
 * Its transaction id has four bytes each of a prefix, of a hash of the receiver's peer id, and of chance. A host answers only
 * probes with its own hash, so a port scan gets no answer.
 */

export interface UdpProbe {
  /** One of this host's addresses. */
  readonly from: string;
  readonly to: WireguardEndpoint;
  readonly peerId: string;
  /** Whether the peer counts it, and answers with its counts. */
  readonly isCounted?: boolean;
}

export interface Answering {
  /** Whether to answer probes that arrive at this address. */
  answersAt(address: string): boolean;
  countsFor(from: WireguardEndpoint): Omit<ProbeCounts, "probes">;
}

/** Gets the address that the peer sees. */
type Answered = (seen: string, counts: ProbeCounts | undefined) => void;

const MAX_COUNTED_SENDERS = 4_096;

const ANSWER_MS = 5_000;

export class UdpProbes {
  readonly #answering: Answering;
  readonly #countBySender = new Map<string, number>();
  readonly #portByAddress = new Map<string, UdpPort>();
  /** The oldest first. */
  readonly #waitingById = new Map<string, { readonly sentAt: number; readonly answered: Answered }>();
  #plan: NetworkPlan | undefined;
  #ownPrefix = "";

  constructor(answering: Answering) {
    this.#answering = answering;
  }

  /** Opens a socket on each address, so that an answer leaves by the line of its probe. */
  listen(addresses: readonly string[], plan: NetworkPlan): void {
    this.#plan = plan;
    this.#ownPrefix = prefixFor(plan.peer_id);
    this.close(addresses);
    for (const own of addresses.filter((address) => !this.#portByAddress.has(address)))
      this.#portByAddress.set(own, new UdpPort(own, LINE_PROBE_PORT, (bytes, from) => this.#receive(bytes, from, own)));
  }

  /** Calls `answered` if the peer answers. */
  ask(probe: UdpProbe, answered: Answered): void {
    const sentAt = performance.now();
    for (const [id, waiting] of this.#waitingById) {
      if (sentAt - waiting.sentAt < ANSWER_MS) break;
      this.#waitingById.delete(id);
    }
    this.#waitingById.set(this.#request(probe), { sentAt, answered });
  }

  /** Asks the peer to send a packet to another address of this host. The peer's NAT then lets that address in. */
  invite(probe: UdpProbe, address: string): void {
    this.#request(probe, address);
  }

  close(except: readonly string[] = []): void {
    for (const [address, port] of this.#portByAddress) {
      if (except.includes(address)) continue;
      port.close();
      this.#portByAddress.delete(address);
    }
  }

  #request({ from, to, peerId, isCounted = false }: UdpProbe, username?: string): string {
    const id = prefixFor(peerId) + randomBytes(4).toString("hex");
    const request = encodeStun({ type: "request", id, isCounted, ...(username === undefined ? {} : { username }) });
    this.#portByAddress.get(from)?.send(request, to.address, to.port);
    return id;
  }

  #receive(bytes: Buffer, from: WireguardEndpoint, own: string): void {
    const message = decodeStun(bytes);
    const sender = parseSocketAddress(from.address);
    if (message === undefined || sender === undefined || from.port === 0) return;
    if (message.type === "response") {
      this.#waitingById.get(message.id)?.answered(formatAddress(message.seen.address), message.counts);
      this.#waitingById.delete(message.id);
      return;
    }
    if (!message.id.startsWith(this.#ownPrefix) || !this.#answering.answersAt(own)) return;
    const to = message.username === undefined ? from : this.#invited(from.address, message.username);
    const counts = message.isCounted === true ? { counts: this.#count(from) } : {};
    const seen = { address: sender, port: from.port };
    const response = encodeStun({ type: "response", id: message.id, seen, ...counts });
    if (to !== undefined) this.#portByAddress.get(own)?.send(response, to.address, to.port);
  }

  #count(from: WireguardEndpoint): ProbeCounts {
    const key = endpointText(from);
    const probes = (this.#countBySender.get(key) ?? 0) + 1;
    if (this.#countBySender.size >= MAX_COUNTED_SENDERS) this.#countBySender.clear();
    this.#countBySender.set(key, probes);
    return { probes, ...this.#answering.countsFor(from) };
  }

  /** The tunnel's port at the named address, if one peer has announced both addresses. */
  #invited(sender: string, address: string): WireguardEndpoint | undefined {
    const peer = this.#plan?.peers.find(({ addresses }) => addresses.includes(sender) && addresses.includes(address));
    return peer?.tunnel && { address, port: peer.tunnel.port };
  }
}

const prefixFor = (peerId: string): string =>
  LINE_PROBE_PREFIX + createHash("sha256").update(peerId).digest("hex").slice(0, 8);
