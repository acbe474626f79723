import { MUTE_MS } from "../../base/timing/nftables.ts";
import type { Flow } from "../flows/flow.ts";
import * as TIMERS from "../flows/timers.ts";
import type { Presence } from "../frames/frame.ts";
import { KeepaliveSchedule } from "./keepalive-schedule.ts";

/**
 * Carries TCP's signs of life across the proxy, for one connection to a client or a server (the endpoint).
 *
 * The gateway's kernel acknowledges data and keepalives (RFC 9293, section 3.8.4) in place of the far endpoint. So each
 * gateway probes its own endpoint and reports if that endpoint is silent. While the far endpoint or the path to it is
 * silent, the gateway mutes the connection. The gateway never resets the connection: the application's own timeouts
 * decide, as they do behind a router.
 */

/** Which packets the kernel drops. `acknowledgements` still lets the endpoint's data in. Resets always pass. */
export type Mute = "nothing" | "acknowledgements" | "everything";

/** The kernel's view of a connection. */
export interface EndpointSample {
  /** The time since the last data or acknowledgement from the endpoint. */
  readonly quietMs: number;
  readonly roundTripMs: number;
  /** Keepalives and zero-window probes since the last acknowledgement. */
  readonly unansweredProbes: number;
  readonly hasDataInFlight: boolean;
  /** Whether data is in flight or waits for the endpoint's window. */
  readonly hasUndeliveredData: boolean;
  /** All segments that have arrived, including the endpoint's keepalives. */
  readonly receivedSegments: number;
}

export interface EndpointKernel<Socket> {
  /** Undefined if the socket is closed. */
  sample(socket: Socket): EndpointSample | undefined;
  /** Sends a keepalive now, unless the socket has undelivered data. */
  probe(socket: Socket): void;
  /** While this is off, the kernel sends no keepalives, neither its own nor those of {@link probe}. */
  keepAlive(socket: Socket, isOn: boolean): void;
  /** While this is on, the kernel does not abort the connection because of unanswered probes. */
  tolerateSilence(socket: Socket, isOn: boolean): void;
  /** A mute ends by itself after {@link MUTE_MS}. */
  mute(socket: Socket, mute: Mute): void;
}

export type WatchedFlow = Pick<Flow, "farEndpoint" | "reportEndpoint" | "checkPath" | "isPathResting">;

/** `due` may wait for the host's turn. `overdue` and `requested` do not wait. */
export type ProbeNeed = "none" | "due" | "overdue" | "requested";

const MUTE_BY_PRESENCE: Readonly<Record<Presence, Mute>> = {
  present: "nothing",
  doubtful: "acknowledgements",
  silent: "everything",
};

/** A connection without known keepalives is probed after this fraction of its idle time. */
const IDLE_TIME_PER_PROBE = 8;

export class WatchedConnection<Socket> {
  readonly host: bigint;
  readonly #kernel: EndpointKernel<Socket>;
  readonly #socket: Socket;
  readonly #flow: WatchedFlow;
  #presence: Presence = "present";
  /** Present while the endpoint's application sends keepalives. */
  #keepalives: KeepaliveSchedule | undefined;
  /** Whether the other gateway has asked for a check that this connection has not had yet. */
  #isCheckAsked = false;
  #hasAnsweredProbe = false;
  #toleratesSilence = false;
  #hasEnded = false;
  #isLeftAlone = false;
  /** The traffic since the last round. The handshake counts as a read. */
  #hasRead = true;
  #hasWritten = false;
  /** The last round with traffic, and the last round with a read or a probe. */
  #activeAt = 0;
  #checkedAt = 0;
  /** What the endpoint has yet to acknowledge, and since which round. */
  #awaited: "nothing" | "data" | "routine_probe" | "follow_up_probe" = "nothing";
  #awaitedSince = 0;
  #isProbeRequested = false;
  /** The expected segment count, if the endpoint sends nothing but answers to probes. Undefined after traffic. */
  #expectedSegments: number | undefined;
  /** The rounds in which the segment count was first read after traffic, and last read. */
  #countedSince = 0;
  #countedAt = 0;
  #mute: Mute = "nothing";
  #mutedAt = 0;

  constructor(kernel: EndpointKernel<Socket>, socket: Socket, flow: WatchedFlow, host: bigint) {
    this.#kernel = kernel;
    this.#socket = socket;
    this.#flow = flow;
    this.host = host;
  }

  get hasRoutineProbe(): boolean {
    return this.#awaited === "routine_probe";
  }

  /** Call it when data has arrived from the endpoint, before the flow gets the data. */
  afterRead(): void {
    this.#hasRead = true;
    if (this.#presence === "present") return;
    this.#setPresence("present");
    this.#tolerateSilence(false);
  }

  /** Call it when the endpoint's FIN has arrived. */
  afterEnd(): void {
    this.#hasEnded = true;
    this.afterRead();
  }

  /** Call it before data or a FIN goes to the endpoint. A muted socket could not deliver them. */
  beforeWrite(): void {
    this.#hasWritten = true;
    this.#unmute();
  }

  /**
   * Call it before a paused socket is read again. TCP sends the window update only once. If a mute dropped it, the endpoint would
   * wait for its next zero-window probe, which backs off to two minutes.
   */
  beforeResume(): void {
    this.#unmute();
  }

  /** Call it when the other gateway has reported on its endpoint. The next round applies a stricter mute. */
  afterReport(): void {
    const { presence, sendsKeepalives } = this.#flow.farEndpoint();
    this.#isCheckAsked = sendsKeepalives;
    if (presence === "present") this.#unmute();
  }

  /** Runs one round. Returns true if the host's other connections have probably changed, too. */
  check(now: number): boolean {
    const hasRead = this.#hasRead;
    this.#noteTraffic(now);
    const before = this.#presence;
    const isFollowUp = this.#awaited === "follow_up_probe";
    // Skip the check while muted, because a muted endpoint cannot answer. If it were reported as silent, both gateways
    // would stay muted.
    if (this.#awaited !== "nothing" && !hasRead && this.#mute === "nothing") this.#checkAnswer(now);
    this.#leaveAloneIfEnded();
    this.#followKeepalives(now);
    this.#updateMute(now);
    return this.#presence !== before && !isFollowUp;
  }

  requestProbe(): void {
    if (this.#awaited === "nothing") this.#isProbeRequested = true;
  }

  probeNeed(now: number): ProbeNeed {
    if (this.#awaited !== "nothing" || this.#mute !== "nothing" || this.#isLeftAlone) return "none";
    if (this.#isProbeRequested) return "requested";
    const uncheckedMs = now - this.#checkedAt;
    if (uncheckedMs >= TIMERS.endpointProbeLongestMs) return "overdue";
    // Keep probing a silent endpoint, because the other gateway drops data until it knows that the endpoint is back.
    if (this.#presence === "silent") return "due";
    if (this.#flow.farEndpoint().sendsKeepalives) return this.#isCheckAsked ? "due" : "none";
    return uncheckedMs >= this.#probeIntervalMs(now) ? "due" : "none";
  }

  probe(now: number, isRoutine: boolean): void {
    this.#isProbeRequested = false;
    this.#isCheckAsked = false;
    this.#checkedAt = now;
    const sample = this.#kernel.sample(this.#socket);
    if (sample === undefined) return;
    this.#awaited = isRoutine ? "routine_probe" : "follow_up_probe";
    this.#awaitedSince = now;
    this.#sendProbe(sample, now);
  }

  #noteTraffic(now: number): void {
    if (!this.#hasRead && !this.#hasWritten) return;
    this.#activeAt = now;
    this.#expectedSegments = undefined;
    this.#keepalives?.restart({ min: now - TIMERS.endpointRoundMs, max: now });
    if (this.#hasRead) {
      this.#checkedAt = now;
      this.#awaitedSince = now;
    } else if (this.#awaited === "nothing") this.#awaitedSince = now;
    if (this.#hasWritten || this.#awaited !== "nothing") this.#awaited = "data";
    this.#hasRead = false;
    this.#hasWritten = false;
  }

  /**
   * Stops the probes after the endpoint's FIN, unless the far endpoint sends keepalives. A program that has closed its
   * socket answers with a reset, and some TCP stacks would then discard the data that the far endpoint has not read.
   */
  #leaveAloneIfEnded(): void {
    const isAwaited = this.#awaited !== "nothing" || this.#presence !== "present";
    const isLeftAlone = this.#hasEnded && !isAwaited && !this.#flow.farEndpoint().sendsKeepalives;
    if (isLeftAlone === this.#isLeftAlone) return;
    this.#isLeftAlone = isLeftAlone;
    this.#kernel.keepAlive(this.#socket, !isLeftAlone);
  }

  #checkAnswer(now: number): void {
    const sample = this.#kernel.sample(this.#socket);
    if (sample === undefined) return;
    const patienceMs = TIMERS.silenceMs + 3 * sample.roundTripMs;
    if (!sample.hasDataInFlight && sample.unansweredProbes === 0) {
      this.#hasAnsweredProbe ||= this.#expectedSegments !== undefined;
      this.#checkedAt = Math.max(this.#checkedAt, now - sample.quietMs);
      this.#conclude("present", sample);
    } else if (sample.quietMs < patienceMs) this.#setPresence("present");
    else if (this.#presence !== "present") this.#conclude(this.#absence(sample), sample);
    // A single unanswered probe may just be a lost packet, so it does not count as silence.
    else if (now - this.#awaitedSince >= patienceMs && (sample.hasDataInFlight || sample.unansweredProbes > 1))
      this.#conclude(this.#absence(sample), sample);
    else this.#sendProbe(sample, now);
  }

  /**
   * Classifies an endpoint that does not answer. Some small TCP stacks ignore keepalives, so an endpoint that has never
   * answered a probe is only doubtful. Data must still reach it, and its acknowledgement then ends the doubt.
   */
  #absence({ hasUndeliveredData }: EndpointSample): Presence {
    return this.#hasAnsweredProbe || hasUndeliveredData ? "silent" : "doubtful";
  }

  #conclude(presence: Presence, { hasUndeliveredData }: EndpointSample): void {
    // The kernel retries undelivered data by itself, so look for the answer in every round. If this waited for the
    // host's turn, the muted sender could miss a retransmission, which doubles its pause.
    this.#awaited = presence !== "present" && hasUndeliveredData ? "data" : "nothing";
    this.#setPresence(presence);
    this.#tolerateSilence(presence !== "present" && !hasUndeliveredData);
  }

  #sendProbe(sample: EndpointSample, now: number): void {
    this.#countKeepalives(sample, now);
    if (sample.hasUndeliveredData) return;
    this.#expectedSegments = sample.receivedSegments + 1;
    this.#kernel.probe(this.#socket);
  }

  /** Watches for the application's next keepalive, and asks the other gateway for a check shortly before it. */
  #followKeepalives(now: number): void {
    const schedule = this.#keepalives;
    if (schedule === undefined) return;
    if (this.#presence !== "present" || this.#mute !== "nothing") {
      // The application's keepalives go unanswered, so the time of the next keepalive is unknown.
      schedule.restart({ min: this.#activeAt, max: now });
      return;
    }
    const sample = schedule.isNear(now) ? this.#kernel.sample(this.#socket) : undefined;
    if (sample !== undefined) this.#countKeepalives(sample, now);
    if (schedule.hasLapsed(now)) {
      this.#keepalives = undefined;
      this.#countedSince = now;
      this.#report();
    } else if (schedule.takeRequest(now) && !this.#flow.isPathResting()) this.#report();
  }

  /** Segments that are neither traffic nor the answers to probes are the application's keepalives. */
  #countKeepalives({ receivedSegments, hasUndeliveredData }: EndpointSample, now: number): void {
    const expected = this.#expectedSegments;
    const seenAt = { min: this.#countedAt, max: now };
    this.#expectedSegments = hasUndeliveredData ? undefined : Math.max(expected ?? 0, receivedSegments);
    this.#countedAt = now;
    if (expected === undefined) this.#countedSince = now;
    if (expected === undefined || hasUndeliveredData || receivedSegments <= expected) return;
    const count = receivedSegments - expected;
    if (this.#keepalives !== undefined) {
      this.#keepalives.noteKeepalives(count, seenAt);
      return;
    }
    // A keepalive before the first count went unnoticed, and may have started the application's timer anew.
    const startedAt = { min: this.#activeAt - TIMERS.endpointRoundMs, max: this.#countedSince };
    this.#keepalives = new KeepaliveSchedule(startedAt, count, seenAt);
    this.#report();
  }

  /**
   * The probe interval grows with the idle time. The time of an application's first keepalive is unknown, but the
   * longer the application has sent none, the less a delay of a few seconds matters.
   */
  #probeIntervalMs(now: number): number {
    const byIdleTime = (now - this.#activeAt) / IDLE_TIME_PER_PROBE;
    return Math.min(TIMERS.endpointProbeLongestMs, Math.max(TIMERS.endpointProbeMs, byIdleTime));
  }

  #updateMute(now: number): void {
    const withinMs = this.#keepalives === undefined ? this.#probeIntervalMs(now) : TIMERS.endpointProbeMs;
    const isPathUp = this.#flow.checkPath(now, withinMs);
    const farPresence = isPathUp ? this.#flow.farEndpoint().presence : "silent";
    // Mute only an endpoint that is present. If both endpoints are silent, the probes must still detect when either
    // returns.
    const wanted = this.#presence === "present" ? MUTE_BY_PRESENCE[farPresence] : "nothing";
    if (wanted === "nothing") {
      this.#unmute();
      return;
    }
    if (wanted === this.#mute && now - this.#mutedAt < MUTE_MS / 3) return;
    // Deliver pending data before muting, because the far endpoint believes that this data has arrived.
    if (this.#mute === "nothing" && this.#kernel.sample(this.#socket)?.hasUndeliveredData !== false) return;
    this.#mute = wanted;
    this.#mutedAt = now;
    this.#kernel.mute(this.#socket, wanted);
  }

  #unmute(): void {
    if (this.#mute === "nothing") return;
    this.#mute = "nothing";
    this.#kernel.mute(this.#socket, "nothing");
    // Probe again, because the application may have given up during the mute without sending a reset.
    this.#awaited = "nothing";
    this.#isProbeRequested = true;
  }

  #setPresence(presence: Presence): void {
    if (presence === this.#presence) return;
    this.#presence = presence;
    this.#report();
  }

  #report(): void {
    this.#flow.reportEndpoint({ presence: this.#presence, sendsKeepalives: this.#keepalives !== undefined });
  }

  #tolerateSilence(isOn: boolean): void {
    if (isOn === this.#toleratesSilence) return;
    this.#toleratesSilence = isOn;
    this.#kernel.tolerateSilence(this.#socket, isOn);
  }
}
