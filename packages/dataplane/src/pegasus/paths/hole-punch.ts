import { randomBytes } from "node:crypto";
import { backoffMs } from "@arctic/core/internal/base";
import { formatAddress, parseAddress } from "../../base/addresses/cidr.ts";
import { forbiddenKindOf } from "../../base/addresses/forbidden-addresses.ts";
import { type PathProfile, profileOf } from "../../base/path-profiles.ts";
import * as TIMERS from "../flows/timers.ts";
import { type Endpoint, formatEndpoint } from "../frames/frame.ts";
import type { TunnelSocket } from "./tunnel-socket.ts";

/**
 * UDP hole punching (RFC 5128, libp2p's DCUtR): finds a direct path to a peer whose tunnel runs over the links. Both
 * sides learn their public addresses from the relays, exchange them over the links, and then send at the same moment.
 * Each NAT then treats the other side's packets as replies.
 */

/** The sender's STUN username, and its addresses as the relays see them. */
interface Located {
  readonly name: string;
  readonly endpoints: readonly { readonly address: string; readonly port: number }[];
}

type Message =
  | ({ readonly type: "offer" } & Located)
  /** `after_ms`: how long the sender took to answer. */
  | ({ readonly type: "answer"; readonly after_ms: number } & Located)
  | { readonly type: "start" };

export interface HolePunchOptions {
  readonly socket: TunnelSocket;
  /** The STUN addresses of the relays. */
  readonly stunServers: () => readonly Endpoint[];
  /** The tunnel's port at each address that the peer has announced. */
  readonly announced: () => readonly Endpoint[];
  readonly profile?: () => PathProfile;
  /** Sends a message to the peer over the links. */
  readonly signal: (message: Buffer) => void;
}

const MAX_REQUESTS = 25;

export class HolePunch {
  readonly #options: HolePunchOptions;
  readonly #name = randomBytes(12).toString("hex");
  #peerName = "";
  /** The peer's candidate addresses, by text. */
  readonly #candidates = new Map<string, Endpoint>();
  #found: { readonly endpoint: Endpoint; readonly answeredAt: number } | undefined;
  #askedAt = 0;
  #startedAt = Number.NEGATIVE_INFINITY;
  /** When the unanswered offer was sent. Only one answer counts, because each answer starts a burst of requests. */
  #offeredAt: number | undefined;
  #offerAgainAt = 0;
  #offerCount = 0;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: HolePunchOptions) {
    this.#options = options;
    // Add the source of each request as a candidate, because a NAT may give the peer a different port on this path than
    // on the path to a relay.
    options.socket.answer(this.#name, (from) => this.#add(from));
  }

  /** The address from which the peer has answered within the last few seconds. */
  get endpoint(): Endpoint | undefined {
    const found = this.#found;
    const now = performance.now();
    if (found === undefined || now - found.answeredAt > TIMERS.punchProvenMs) return undefined;
    if (now - this.#askedAt > TIMERS.punchRenewEveryMs) this.#ask(found.endpoint);
    return found.endpoint;
  }

  /** Starts a search, unless the previous search started recently. */
  offer(): void {
    const now = performance.now();
    if (now < this.#offerAgainAt) return;
    const longestMs = (this.#options.profile?.() ?? profileOf()).links.punchLongestMs;
    this.#offerAgainAt = now + backoffMs(this.#offerCount, TIMERS.punchOfferFirstMs, longestMs);
    this.#offerCount += 1;
    this.#gatherCandidates((own) => {
      this.#offeredAt = performance.now();
      this.#signal({ type: "offer", ...own });
    });
  }

  /** Handles a message from the peer. Ignores a message that it does not understand. */
  receive(bytes: Buffer): void {
    const message = parse(bytes);
    if (message?.type === "offer") {
      this.#setCandidates(message);
      const askedAt = performance.now();
      this.#gatherCandidates((own) => this.#signal({ type: "answer", ...own, after_ms: performance.now() - askedAt }));
    } else if (message?.type === "answer" && this.#offeredAt !== undefined) {
      this.#setCandidates(message);
      const roundTripMs = performance.now() - this.#offeredAt - message.after_ms;
      this.#offeredAt = undefined;
      this.#signal({ type: "start" });
      this.#timer = setTimeout(() => this.#start(), Math.min(1000, Math.max(0, roundTripMs / 2)));
    } else if (message?.type === "start" && performance.now() - this.#startedAt > TIMERS.punchStartEveryMs)
      this.#start();
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#options.socket.answer(this.#name, undefined);
  }

  #gatherCandidates(take: (own: Located) => void): void {
    const seenByText = new Map<string, Endpoint>();
    const stunServers = this.#options.stunServers();
    for (const server of stunServers)
      this.#options.socket.ask(server, undefined, (seen) => void seenByText.set(formatEndpoint(seen), seen));
    const finish = () => {
      const endpoints = [...seenByText.values()].map(({ address, port }) => ({
        address: formatAddress(address),
        port,
      }));
      take({ name: this.#name, endpoints });
    };
    setTimeout(finish, stunServers.length === 0 ? 0 : TIMERS.stunGatherMs).unref();
  }

  #setCandidates({ name, endpoints }: Extract<Message, { type: "offer" | "answer" }>): void {
    clearTimeout(this.#timer);
    this.#peerName = name;
    this.#candidates.clear();
    for (const one of this.#options.announced()) this.#add(one);
    for (const { address: text, port } of endpoints) {
      const address = parseAddress(text);
      if (address !== undefined && forbiddenKindOf(address) === undefined) this.#add({ address, port });
    }
  }

  #add(candidate: Endpoint): void {
    this.#candidates.set(formatEndpoint(candidate), candidate);
  }

  #start(): void {
    clearTimeout(this.#timer);
    const startedAt = performance.now();
    this.#startedAt = startedAt;
    let asked = 0;
    const askAll = () => {
      if (asked >= MAX_REQUESTS || (this.#found?.answeredAt ?? 0) > startedAt) return;
      asked += 1;
      for (const candidate of this.#candidates.values()) this.#ask(candidate);
      this.#timer = setTimeout(askAll, TIMERS.punchAskEveryMs).unref();
    };
    askAll();
  }

  #ask(candidate: Endpoint): void {
    this.#askedAt = performance.now();
    this.#options.socket.ask(candidate, this.#peerName, () => {
      const answeredAt = performance.now();
      const before = this.#found;
      // Keep the first address that answered.
      const isOther = before !== undefined && formatEndpoint(before.endpoint) !== formatEndpoint(candidate);
      if (isOther && answeredAt - before.answeredAt < TIMERS.punchProvenMs) return;
      this.#found = { endpoint: candidate, answeredAt };
      this.#offerCount = 0;
    });
  }

  #signal(message: Message): void {
    this.#options.signal(Buffer.from(JSON.stringify(message)));
  }
}

function parse(bytes: Buffer): Message | undefined {
  try {
    const message = JSON.parse(bytes.toString()) as Message;
    return isValid(message) ? message : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Validates a peer's message without zod, which would cost a worker several megabytes.
 * @throws TypeError for `null`.
 */
function isValid(message: Message): boolean {
  if (message.type === "start") return true;
  const { name, endpoints } = message;
  const isText = (text: unknown, most: number) => typeof text === "string" && text.length <= most;
  return (
    (message.type === "offer" ||
      (message.type === "answer" && Number.isFinite(message.after_ms) && message.after_ms >= 0)) &&
    isText(name, 64) &&
    Array.isArray(endpoints) &&
    endpoints.length <= 16 &&
    endpoints.every(({ address, port }) => isText(address, 45) && Number.isInteger(port) && port >= 1 && port <= 65_535)
  );
}
