/** Assembles a node from its components, and passes each input and each message to the component that handles it. */

import { type Rejection, rejectionOf } from "../base/rejection.ts";
import type { Result } from "../base/result.ts";
import { frozenCopy } from "../base/snapshot.ts";
import type { Millis, Now } from "../base/time.ts";
import { decodeMessage, type Message, type MessageOf } from "../gossip/message.ts";
import type { PeerId } from "../identity/id.ts";
import { kindTable } from "../kinds/kinds.ts";
import { DIGEST_GROUPS } from "../registry/kind.ts";
import type { SignedRecord } from "../registry/record.ts";
import { AfterApply } from "./after-apply.ts";
import { ActiveView } from "./connections/active-view.ts";
import { Dialer } from "./connections/dialer.ts";
import { DuplicateIdentity } from "./connections/duplicate-identity.ts";
import { FailedStrangers } from "./connections/failed-strangers.ts";
import { FlowControl } from "./connections/flow-control.ts";
import { Handshakes } from "./connections/handshakes.ts";
import { LinkLifecycle } from "./connections/link-lifecycle.ts";
import type { ClusterNode, NodeOptions, Step } from "./contract/cluster-node.ts";
import type { Authored, Input } from "./contract/input.ts";
import type { ClusterView, PeersView, RegistryView } from "./contract/view.ts";
import { AntiEntropy } from "./dissemination/anti-entropy.ts";
import { Gossip } from "./dissemination/gossip.ts";
import { Heartbeats } from "./dissemination/heartbeats.ts";
import type { SyncChecks } from "./dissemination/sync-checks.ts";
import type { Extension, Hooks, NodeParts } from "./extension.ts";
import { Extras } from "./extras.ts";
import { AbsentLeaves } from "./failure-detection/absent-leaves.ts";
import { FailureDetector } from "./failure-detection/failure-detector.ts";
import { ReachabilityReports } from "./failure-detection/reachability-reports.ts";
import { Maintenance } from "./maintenance.ts";
import { checkRoom } from "./membership/admission-policy.ts";
import { Guests } from "./membership/guests.ts";
import { checkLicensed, checkOwnLicense } from "./membership/licensing.ts";
import { Apply } from "./replication/apply.ts";
import { applyOperatorDecisions } from "./replication/operator-decisions.ts";
import { OwnRecords } from "./replication/own-records.ts";
import { PolicyRecords } from "./replication/policy-records.ts";
import { Receiver } from "./replication/receive.ts";
import type { Link } from "./state/link.ts";
import { NodeState } from "./state/state.ts";
import { clusterView, peersView, registryView } from "./views.ts";

type InputOf<T extends Input["type"]> = Extract<Input, { type: T }>;
type Outcome = Omit<Step, "effects">;

const withExtras: Extension = ({ state, apply, own, dialer, heartbeats }) => ({
  extras: new Extras(state, apply, own, {
    onLinkWanted: (peer) => dialer().want(peer),
    onLicense: () => heartbeats().sendAll(),
  }),
  policy: new PolicyRecords(state),
});

/**
 * Creates a node: a peer's registry, its links and its view of other peers. It does nothing by itself. Its host feeds
 * it inputs and performs the effects. Throws an Error if the license does not verify under the roots.
 *
 * @example
 * ```ts
 * const node = createClusterNode(options);
 * const now = { wall: Date.now(), monotonic: performance.now() };
 * const { effects, rejection } = node.handle({ type: "write", kind: "app.note", id: "greeting", body: { text: "Hello" } }, now);
 * for (const effect of effects) perform(effect);
 * ```
 */
export function createClusterNode(options: NodeOptions): ClusterNode {
  return new Node(new NodeState(options, kindTable(options.kinds)), [withExtras]);
}

/** Passes each input to the component that handles it, applies the consequences, and returns the effects. */
export class Node implements ClusterNode {
  readonly registry: RegistryView;
  readonly peers: PeersView;
  readonly cluster: ClusterView;
  readonly syncChecks: SyncChecks | undefined;
  readonly #state: NodeState;
  readonly #apply: Apply;
  readonly #own: OwnRecords;
  readonly #receiver: Receiver;
  readonly #afterApply: AfterApply;
  readonly #guests: Guests;
  readonly #extras: Extras | undefined;
  readonly #links: LinkLifecycle;
  readonly #handshakes: Handshakes;
  readonly #activeView: ActiveView;
  readonly #dialer: Dialer;
  readonly #flowControl: FlowControl;
  readonly #duplicates: DuplicateIdentity;
  readonly #failureDetector: FailureDetector;
  readonly #reports: ReachabilityReports;
  readonly #absentLeaves: AbsentLeaves;
  readonly #heartbeats: Heartbeats;
  readonly #gossip: Gossip;
  readonly #antiEntropy: AntiEntropy;

  constructor(state: NodeState, extensions: readonly Extension[]) {
    this.#state = state;
    this.#apply = new Apply(state, {
      onApplied: (entry, from) => {
        this.#afterApply.add(entry, from);
        if (from !== undefined) this.#own.heard();
      },
      onHeld: (key, from) => this.#gossip.heldBy(from, key),
      onOwnReceived: (record) => this.#own.received(record),
      onOwnSuperseded: (record) => this.#own.superseded(record),
    });
    this.#own = new OwnRecords(state, this.#apply);
    this.#guests = new Guests(state);
    const parts: NodeParts = {
      state,
      apply: this.#apply,
      own: this.#own,
      dialer: () => this.#dialer,
      heartbeats: () => this.#heartbeats,
      flowControl: () => this.#flowControl,
    };
    const hooks: Hooks = Object.assign({}, ...extensions.map((extension) => extension(parts)));
    const { createReports = (events) => new ReachabilityReports(state, events) } = hooks;
    state.hooks = hooks;
    this.#extras = hooks.extras;
    this.syncChecks = hooks.syncChecks;
    this.#duplicates = new DuplicateIdentity(state);
    this.#links = new LinkLifecycle(state, {
      onLinked: (link, isFirstContact) => this.#linked(link, isFirstContact),
      onUnlinked: (link) => this.#unlinked(link),
      isVouched: (link) => this.#extras?.vouching.isVouched(link) === true,
      onProven: (link) => this.#duplicates.proven(link),
      onKept: ({ peer }) => this.#failureDetector.probe(peer),
    });
    this.#handshakes = new Handshakes(state, this.#links, this.#extras, {
      onAnswered: (dial) => this.#dialer.answered(dial),
      onReached: (dial, peer) => this.#dialer.reached(dial, peer),
      onFailed: (dial, rejection) => this.#dialer.failed(dial, rejection),
    });
    this.#reports = createReports({
      onSuspected: (peer) => this.#failureDetector.probe(peer),
      onRefuted: (peer) => this.#refuted(peer),
      onReport: (peer) => this.#reported(peer),
      onChange: (peer, isDead, reportedBy) => {
        this.#activeView.reachabilityChanged();
        if (!isDead) this.#dialer.changed(peer);
        state.outbox.notify({ type: "peer_reachability", peer, isReachable: !isDead, reportedBy });
      },
    });
    this.#absentLeaves = new AbsentLeaves(state, this.#reports);
    const failedStrangers = new FailedStrangers(state);
    this.#activeView = new ActiveView(state, this.#links, {
      calls: this.#extras?.calls,
      reports: this.#reports,
      failedStrangers,
      onChange: () => {
        this.#dialer.neighboursChanged();
        this.#failureDetector.neighboursChanged();
      },
    });
    this.#dialer = new Dialer(state, this.#activeView, failedStrangers, {
      onMissed: (peer) => this.#missed(peer),
      onFailed: (peer) => this.#extras?.calls.unreachable(peer),
      isReached: (peer) => this.#reports.isReachedByLink(peer),
      onBeyondReach: (peer) => this.#reports.withdraw(peer),
    });
    this.#failureDetector = new FailureDetector(state, this.#links, this.#activeView, this.#reports);
    this.#heartbeats = new Heartbeats(state, this.#reports);
    const compareSoon = (link: Link) => this.#heartbeats.sendSoon(link);
    this.#flowControl = new FlowControl(state, compareSoon);
    this.#gossip = new Gossip(state, this.#flowControl, this.#heartbeats, this.#reports);
    this.#antiEntropy = new AntiEntropy(state, this.#flowControl, compareSoon);
    this.#receiver = new Receiver(state, this.#apply, this.#reports, this.#links, this.#guests, compareSoon);
    this.#afterApply = new AfterApply(state, {
      links: this.#links,
      activeView: this.#activeView,
      dialer: this.#dialer,
      heartbeats: this.#heartbeats,
      gossip: this.#gossip,
      failureDetector: this.#failureDetector,
      reports: this.#reports,
    });
    new Maintenance(state, this.#apply, this.#own, () => {
      for (const link of state.links.inUse()) this.#antiEntropy.retry(link);
    });
    this.registry = registryView(state);
    this.peers = peersView(state, this.#failureDetector, this.#reports);
    this.cluster = clusterView(state, this.#own, this.#apply);
  }

  get wakeAt(): Millis {
    return this.#state.isTakingPart() ? Math.ceil(this.#state.timers.nextAt) : Number.POSITIVE_INFINITY;
  }

  handle(input: Input, now: Now): Step {
    this.#state.enter(now);
    const outcome = this.#perform(input);
    this.#afterApply.run(input as Authored);
    if (this.#state.isTakingPart()) this.#state.timers.runDue();
    this.#afterApply.run(input as Authored);
    return { effects: this.#state.outbox.take(), ...outcome };
  }

  #perform(input: Input): Outcome {
    switch (input.type) {
      case "opened":
        return rejected(this.#open(frozenCopy(input)));
      case "dial_failed":
        return this.#dialNotOpened(input);
      case "received":
        return rejected(this.#receive(input));
      case "closed":
        this.#handshakes.closed(input.link);
        this.#links.closed(input.link);
        return {};
      case "write":
        return written(this.#own.write(input.kind, input.id, input.body, input));
      case "delete":
        return written(this.#own.delete(input.kind, input.id, input));
      case "merge":
        this.#apply.applyAll(input.records, undefined, input.records.length);
        return {};
      case "join":
        return rejected(this.#join(frozenCopy(input)));
      case "decide":
        return rejected(applyOperatorDecisions(this.#state, this.#apply, input.records));
      case "license":
        return rejected(this.#handleOperatorsLicense(frozenCopy(input)));
      case "leave":
        return this.#leave();
      case "sync":
        this.#dialer.retryAll();
        this.#heartbeats.sendAll();
        for (const { peer } of this.#state.links.inUse()) this.#failureDetector.probe(peer);
        return {};
      case "probe":
        this.#failureDetector.probe(input.peer);
        return {};
      case "path_works":
        this.#dialer.pathWorks(input.peer);
        return {};
      case "paths_watched":
        this.#failureDetector.pathsWatched(input.peers);
        return {};
      case "wake":
        return {};
      default:
        return rejected(
          this.#extras ? this.#extras.perform(input) : rejectionOf("write_refused", "this cluster only shares records"),
        );
    }
  }

  #open(input: InputOf<"opened">): Rejection | undefined {
    if (input.direction === "in") {
      const { link, binding, remoteHost, voucher } = input;
      const origin = { direction: "in" as const, remoteHost, ...(voucher && { voucher }) };
      return this.#handshakes.opened(link, origin, binding);
    }
    const dial = this.#dialer.redeem(input.dial);
    if (dial !== undefined) return this.#handshakes.opened(input.link, { direction: "out", dial }, input.binding);
    const rejection = rejectionOf("message_unexpected", "this peer did not ask for this connection");
    this.#state.outbox.close(input.link, rejection);
    return rejection;
  }

  #dialNotOpened({ dial: id, reason }: InputOf<"dial_failed">): Outcome {
    const dial = this.#dialer.redeem(id);
    if (dial !== undefined) this.#dialer.failed(dial, rejectionOf("peer_unreachable", reason));
    return {};
  }

  #join(input: InputOf<"join">): Rejection | undefined {
    const licensed = checkLicensed(this.#state, "admission");
    const rejection = licensed.ok
      ? checkRoom(this.#state, input.admission?.id as PeerId | undefined)
      : licensed.rejection;
    if (rejection === undefined) this.#dialer.join(input);
    return rejection;
  }

  #handleOperatorsLicense({ document }: InputOf<"license">): Rejection | undefined {
    const checked = checkOwnLicense(this.#state, document);
    if (!checked.ok) return checked.rejection;
    if (!this.#extras?.licensing.adopt(checked.value)) return rejectionOf("license_not_successor");
    this.#heartbeats.sendAll();
    return undefined;
  }

  #leave(): Outcome {
    const deleted = this.#own.delete("peer", this.#state.self);
    if (deleted.ok) this.#state.setFlags({ hasLeft: true });
    return written(deleted);
  }

  #missed(peer: PeerId): void {
    // Report a lost neighbour only. This peer may have dialled others just to check them.
    if (this.#activeView.neighbours.targets.has(peer))
      this.#reports.lost(peer, this.#state.book.get(peer)?.lastSeenAt ?? this.#state.now.wall);
  }

  #refuted(peer: PeerId): void {
    this.#dialer.reportedReachable(peer);
    // Without a dial, nothing would ever correct this peer's own report.
    if (!this.#dialer.isTrying(peer)) this.#reports.withdraw(peer);
  }

  #reported(peer: PeerId): void {
    this.#activeView.reported();
    if (!this.#reports.isLeaf(peer)) return;
    this.#absentLeaves.leafHeard();
    this.#failureDetector.watchIfDue(peer);
  }

  #linked(link: Link, isFirstContact: boolean): void {
    const { id, peer, direction } = link;
    const { outbox, now } = this.#state;
    this.#dialer.linked(link);
    this.#failureDetector.linked(link);
    this.#activeView.linked(link);
    outbox.notify({ type: "peer_linked", peer, link: id, direction, isFirstContact });
    if (!this.#state.isMember(peer)) {
      this.#guests.linked(link);
      return;
    }
    this.#state.updateBook(peer, { reachability: "connected", lastHandshakeAt: now.wall, lastSeenAt: now.wall });
    this.#reports.reached(peer);
    this.#extras?.calls.linked(link);
    if (isFirstContact) this.#extras?.vouching.give(link);
    this.#state.hooks.fleet?.greet(link);
    this.#heartbeats.send(link);
  }

  #unlinked(link: Link): void {
    this.#extras?.calls.unlinked(link);
    this.#dialer.unlinked(link);
    this.#reports.unlinked(link.peer);
    this.#absentLeaves.unlinked(link.peer);
    this.#gossip.unlinked(link);
    if (this.#state.book.has(link.peer) && this.#state.links.to(link.peer) === undefined)
      this.#state.updateBook(link.peer, { reachability: "idle", lastSeenAt: this.#failureDetector.lastSeenAt(link) });
  }

  #receive({ link: id, text }: InputOf<"received">): Rejection | undefined {
    const link = this.#state.links.get(id);
    if (link === undefined && !this.#handshakes.isPending(id))
      return rejectionOf("message_unexpected", "the link is not open");
    const decoded = decodeMessage(text);
    if (!decoded.ok) {
      if (link === undefined) this.#handshakes.refuse(id, decoded.rejection);
      else this.#links.end(link, decoded.rejection);
      return decoded.rejection;
    }
    if (link === undefined) return this.#handshakes.received(id, decoded.value);
    this.#heartbeats.noteReceived(link, text.length);
    return this.#handleMessage(link, decoded.value);
  }

  /** Handles a message on a link. A guest may prove its membership, but learns nothing else. */
  #handleMessage(link: Link, message: Message): Rejection | undefined {
    if (message.type === "heartbeat") return this.#handleHeartbeat(link, message);
    this.#failureDetector.heard(link);
    switch (message.type) {
      case "push":
        this.#state.hooks.fleet?.handleNotes(link, message);
        this.#receiver.receive(link, message.records);
        return undefined;
      case "ping":
        this.#failureDetector.handlePing(link);
        this.#heartbeats.handlePing(link, message, this.syncChecks?.answer(link, message));
        return undefined;
      case "pong":
        this.#handlePong(link, message);
        return undefined;
      case "guest":
        this.#guests.handleGuest(link, message);
        this.#state.hooks.fleet?.handleGuest(link, message);
        return undefined;
      case "hello":
      case "welcome":
      case "proof":
      case "refusal": {
        const rejection = rejectionOf("message_unexpected", message.type);
        this.#links.end(link, rejection);
        return rejection;
      }
    }
    if (!this.#state.isMember(link.peer)) return undefined;
    if (message.type === "offer") this.#gossip.handleOffer(link, message);
    else if (message.type === "want") this.#gossip.handleWant(link, message);
    else if (message.type === "buckets") this.#antiEntropy.handleBuckets(link, message);
    else if (message.type === "ranges") this.#antiEntropy.handleRanges(link, message);
    else if (message.type === "duplicate") this.#duplicates.handleDuplicate(link, message);
    else this.#extras?.handleMessage(link, message);
    return undefined;
  }

  #handleHeartbeat(link: Link, message: MessageOf<"heartbeat">): Rejection | undefined {
    const before = link.heartbeat;
    if (!this.#heartbeats.receive(link, message)) return rejectionOf("record_held", "the heartbeat was seen before");
    this.#failureDetector.heard(link);
    this.#receiver.receive(link, message.records);
    if (!this.#state.isMember(link.peer)) return undefined;
    this.#extras?.licensing.pull(link, message);
    this.#extras?.licensing.sendKept(link);
    this.#antiEntropy.handleClock(link, before);
    const own = this.#state.registry.hashes;
    this.#own.compared(DIGEST_GROUPS.every((group) => own[group] === message.hashes[group]));
    this.#antiEntropy.handleHeartbeat(link, message);
    this.syncChecks?.handleHeartbeat(link, message);
    return undefined;
  }

  #handlePong(link: Link, message: MessageOf<"pong">): void {
    this.#failureDetector.handlePong(link, message);
    this.#heartbeats.handlePong(link, message);
    this.#flowControl.handlePong(link, message.nonce);
    this.#duplicates.handlePong(link, message);
    if (this.syncChecks?.handlePong(link, message)) this.#own.synced();
    // An answer refutes the suspicion of others.
    if (this.#state.isMember(link.peer) && this.#reports.isSuspected(link.peer)) this.#reports.reached(link.peer);
  }
}

function rejected(rejection: Rejection | undefined): Outcome {
  return rejection === undefined ? {} : { rejection };
}

function written(result: Result<SignedRecord>): Outcome {
  return result.ok ? { record: result.value } : { rejection: result.rejection };
}
