import type { ExitReport } from "../../plan/contract/exit-report.ts";
import type { Session } from "../flows/session.ts";
import * as TIMERS from "../flows/timers.ts";

/**
 * Detects within a second that an exit has died silently, as BFD (RFC 5880) does for routers. Sends PING over the links
 * to the exits that share networks with other exits. Any bytes from the exit count as an answer. While an exit is
 * resting, the keepalives of its links detect a failure instead.
 */

export interface ExitWatchOptions {
  readonly nowMs: () => number;
  /** The session for new flows to a peer. Undefined while it has no link. */
  readonly sessionWith: (peerId: string) => WatchedSession | undefined;
  /** Called when a report has changed, with the reports on all watched exits. */
  readonly onReports: (reports: readonly ExitReport[]) => void;
}

export type WatchedSession = Pick<Session, "receivedAt" | "roundTripMs" | "lostServiceIds"> & {
  readonly mux: Pick<Session["mux"], "ping">;
};

interface Watched {
  /** Since when the exit has answered without a pause. Undefined while it is silent. */
  answersSince: number | undefined;
  /** The time of the last tick at which the exit was resting, and of the last PING. */
  restedAt: number;
  pingedAt: number;
  report: ExitReport;
}

/** With TLS, IPv6 and their acknowledgements, PING and PONG take less than 1 kB/s. */
const TICKS_PER_PING = 3;

export class ExitWatch {
  readonly #options: ExitWatchOptions;
  #watchedByPeer = new Map<string, Watched>();
  #resting: ReadonlySet<string> = new Set();
  #ticks = 0;
  #tickedAt = Number.NEGATIVE_INFINITY;
  #timer: NodeJS.Timeout | undefined;

  constructor(options: ExitWatchOptions) {
    this.#options = options;
  }

  /**
   * Watches these exits and no others.
   * @param resting the peers on metered paths without traffic.
   */
  watch(peerIds: ReadonlySet<string>, resting: ReadonlySet<string> = new Set()): void {
    this.#resting = resting;
    const before = this.#watchedByPeer;
    this.#watchedByPeer = new Map([...peerIds].map((peerId) => [peerId, before.get(peerId) ?? newlyWatched(peerId)]));
    if (peerIds.size === 0) this.stop();
    else this.#timer ??= setInterval(() => this.tick(), TIMERS.exitWatchEveryMs).unref();
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#timer = undefined;
  }

  /** Sends the next PINGs and reports changes. */
  tick(): void {
    const now = this.#options.nowMs();
    // If this process runs late, answers may still be queued.
    const isLate = now - this.#tickedAt > 2 * TIMERS.exitWatchEveryMs;
    this.#tickedAt = now;
    this.#ticks += 1;
    let hasChanged = false;
    for (const [peerId, watched] of this.#watchedByPeer) {
      const session = this.#options.sessionWith(peerId);
      // An exit that was silent does not rest until it has answered again.
      const rests = this.#resting.has(peerId) && watched.report.isAnswering;
      if (rests) watched.restedAt = now;
      if (rests ? now - watched.pingedAt >= TIMERS.restingExitPingEveryMs : this.#ticks % TICKS_PER_PING === 0) {
        watched.pingedAt = now;
        session?.mux.ping();
      }
      if (isLate) continue;
      const report = nextReport(watched, session, now);
      hasChanged ||= JSON.stringify(report) !== JSON.stringify(watched.report);
      watched.report = report;
    }
    if (hasChanged) this.#options.onReports([...this.#watchedByPeer.values()].map(({ report }) => report));
  }
}

const newlyWatched = (peerId: string): Watched => ({
  answersSince: undefined,
  restedAt: Number.NEGATIVE_INFINITY,
  pingedAt: Number.NEGATIVE_INFINITY,
  report: { peerId, isAnswering: true, roundTripMs: 0, lostServiceIds: [] },
});

function nextReport(watched: Watched, session: WatchedSession | undefined, now: number): ExitReport {
  const { report } = watched;
  // After a rest, allow a round trip for the first answer.
  const hasAnswered =
    session !== undefined &&
    now - Math.max(session.receivedAt, watched.restedAt + session.roundTripMs) < TIMERS.exitSilentMs;
  watched.answersSince = hasAnswered ? (watched.answersSince ?? now) : undefined;
  const isSteady = watched.answersSince !== undefined && now - watched.answersSince >= TIMERS.exitSteadyMs;
  const measured = session?.roundTripMs ?? 0;
  const hasMoved = measured > 2 * report.roundTripMs || measured < report.roundTripMs / 2;
  return {
    peerId: report.peerId,
    isAnswering: hasAnswered && (report.isAnswering || isSteady),
    roundTripMs: measured > 0 && hasMoved ? Math.ceil(measured) : report.roundTripMs,
    lostServiceIds: session?.lostServiceIds ?? report.lostServiceIds,
  };
}
