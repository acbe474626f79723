import type {
  BodyOf,
  Bootstrap,
  Bootstrapped,
  Join,
  OperationName,
  ParamsOf,
  QueryOf,
  ReplyOf,
} from "@arctic/client/schema";
import type { Conditions } from "@arctic/controlplane/agent";
import type { Crypto, PeerId, SignedRecord, Voucher } from "@arctic/core";
import type { DataplaneClient } from "@arctic/dataplane";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";
import type { StaticFiles } from "../../base/transport/static-files.ts";
import type { Traffic } from "../../base/transport/traffic.ts";
import type { LinkRecorder } from "../../monitoring/link-history/link-recorder.ts";
import type { HashWatch } from "../../monitoring/metrics/hash-watch.ts";
import type { LoopWatch } from "../../monitoring/metrics/loop-delay.ts";
import type { Meters } from "../../monitoring/metrics/meters.ts";
import type { Notifier } from "../../monitoring/notifications/notifier.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { SignInControl } from "../../peer/sign-in-control.ts";
import type { HistoryStore } from "../../storage/history/history-store.ts";
import type { Tickets } from "../../storage/state/tickets.ts";
import type { JournalingStore } from "../../storage/store/idempotency-journal.ts";
import type { StoredOutcome } from "../../storage/store/store.ts";
import type { DashboardSessions } from "../access/dashboard-sessions.ts";
import type { WantedDecision } from "../access/decision.ts";
import type { Caller } from "../access/token.ts";
import type { RequestOrigin } from "../http/message.ts";

/** Everything that the API needs from the agent. */
export interface ApiContext {
  readonly clock: Clock;
  readonly log: Log;
  readonly crypto: Crypto;
  /** The peer, once this host is bootstrapped. */
  readonly peer: () => LocalPeer | undefined;
  /** Makes this host a peer. An untrusted caller needs a license from a root that is limited to one customer. Throws Refusal. */
  readonly bootstrap: (request: Bootstrap, isTrusted: boolean) => Bootstrapped;
  /** Makes this host a member of the cluster that invited it. Throws Refusal. */
  readonly join: (request: Join) => void;
  readonly tickets: Tickets;
  readonly history: HistoryStore;
  readonly linkHistory: LinkRecorder;
  readonly notifier: Pick<Notifier, "test">;
  readonly signIn: SignInControl;
  /** SHA-256 of the recovery token. */
  readonly recoveryHash: Uint8Array;
  readonly tlsFingerprint: string;
  /** PEM. */
  readonly tlsCertificate: string;
  /** Resolves a host to the addresses that this peer may dial. Throws an Error with a human-readable message. */
  readonly resolve: (host: string) => Promise<readonly string[]>;
  /** The host names that plain HTTP accepts besides IP addresses and localhost. */
  readonly hostNames: () => readonly string[];
  readonly dashboard: DashboardSessions;
  /** The files of the dashboard. */
  readonly files: StaticFiles;
  /** Connects to the host's data plane for one request. If it is not running, the error says what to do. */
  readonly openDataplane: () => Promise<DataplaneClient>;
  /** The agent's latest log lines, and the cause of its last crash. */
  readonly logTexts: () => { name: string; text: string }[];
  readonly store: JournalingStore;
  /** Outcomes of requests from before the agent started, oldest first. */
  readonly storedOutcomes: readonly StoredOutcome[];
  /** The sources of `/metrics` besides the peer itself. */
  readonly gauges: {
    readonly meters: Meters;
    readonly hashWatch: HashWatch;
    readonly loopWatch: LoopWatch;
    readonly voucher: () => Voucher | undefined;
    readonly traffic: Traffic;
  };
}

/** A request that has passed the checks that all operations share. */
export interface Call<N extends OperationName> {
  readonly context: ApiContext;
  readonly params: ParamsOf<N>;
  readonly query: QueryOf<N>;
  readonly body: BodyOf<N>;
  readonly caller: Caller | undefined;
  /** Throws Refusal if this host is not bootstrapped. */
  readonly peer: () => LocalPeer;
  readonly origin: RequestOrigin;
  readonly conditions: Conditions;
  /** `https://host:port` as the caller wrote it. */
  readonly baseUrl: string;
  /** Returns the caller's signed decisions in the request. Throws Refusal if one is of another kind. */
  readonly attachedDecisions: (kind: WantedDecision["kind"]) => SignedRecord[];
  /** Returns the caller's signed decision. Throws Refusal if there is none. */
  readonly decide: (wanted: WantedDecision) => SignedRecord;
}

export type HandlerResult<R> =
  /** `status` defaults to the operation's status. */
  | {
      readonly type: "reply";
      readonly body: R;
      readonly status?: 503;
      readonly notes?: Readonly<Record<string, unknown>>;
    }
  /** The request is relayed to the peer that owns the record. */
  | { readonly type: "relay"; readonly to: PeerId };

export type Handler<N extends OperationName> = (
  call: Call<N>,
) => HandlerResult<ReplyOf<N>> | Promise<HandlerResult<ReplyOf<N>>>;
/** `EventStreams` answers `getEvents`. */
export type Handlers = { readonly [N in Exclude<OperationName, "getEvents">]: Handler<N> };

/** `notes` go into the audit log. They hold the ids of what a write created. */
export function reply<R>(body: R, notes: Readonly<Record<string, unknown>> = {}): HandlerResult<R> {
  return { type: "reply", body, notes };
}

/** Returns the author that records name for the caller: a client's id, or `root` for the recovery token. */
export function authorOf({ caller }: Pick<Call<OperationName>, "caller">): { by: string; batch: string | undefined } {
  return { by: caller?.clientId ?? "root", batch: caller?.batch };
}

export function relayTo<R>(to: PeerId): HandlerResult<R> {
  return { type: "relay", to };
}
