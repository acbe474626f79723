import type { Fault, Peer } from "@arctic/client/schema";
import type { ClusterView } from "@arctic/controlplane";
import { samplePeer } from "@arctic/testkit/cli/samples.ts";
import {
  type Batch,
  type DeliveryFailure,
  type Input,
  initialState,
  NOTHING_SAVED,
  type State,
  savedPart,
  step,
} from "../../../src/monitoring/notifications/machine.ts";
import { observe } from "../../../src/monitoring/notifications/observation.ts";

export const DOWN: Partial<Peer> = { is_down: true, state: "unreachable" };
export const fault = (code: string, facts: Fault["facts"] = {}): Fault => ({ code, facts: { detail: code, ...facts } });

/** The cluster of alpha, beta and charlie, as alpha sees it. */
export function cluster(changes: Record<string, Partial<Peer>> = {}, more: Partial<ClusterView> = {}): ClusterView {
  const peers = ["alpha", "beta", "charlie"].map((name) =>
    samplePeer(name, { is_local: name === "alpha", faults: [], ...changes[name] }),
  );
  return { peers, networks: [], rules: [], services: [], ...more };
}

/** Runs the state machine on virtual time, with a receiver that answers at once. */
export class VirtualSite {
  /** The failure that the receiver answers with. The receiver accepts messages while this is `undefined`. */
  failure: DeliveryFailure | undefined;
  /** The messages that get this failure. */
  fails: (post: Batch) => boolean = () => true;
  seconds = 0;
  wallOffsetMs = Date.parse("2027-01-05T10:00:00Z");
  readonly attemptSeconds: number[] = [];
  readonly delivered: Batch[] = [];
  state: State = initialState(NOTHING_SAVED, { elapsedMs: 0, wallMs: 0 });

  /** The delivered events, such as `started peer_down beta`. */
  get events(): string[] {
    return this.delivered.flatMap(({ events }) =>
      events.map(({ status, code, subject }) => `${status} ${code} ${subject.name}`.trim()),
    );
  }

  /** Observes the view every five seconds. */
  see(view: ClusterView, seconds: number): this {
    const observation = observe(view);
    for (let passed = 0; passed < seconds; passed += 5) {
      this.seconds += 5;
      this.feed({ type: "observed", observation });
    }
    return this;
  }

  /** Simulates a restart, which loses everything except the saved state. */
  restart(): this {
    const saved = JSON.parse(JSON.stringify(savedPart(this.state)));
    this.state = initialState(saved, { elapsedMs: this.seconds * 1000, wallMs: 0 });
    return this;
  }

  feed(input: Input): void {
    const elapsedMs = this.seconds * 1000;
    const { state, post } = step(this.state, input, { elapsedMs, wallMs: this.wallOffsetMs + elapsedMs });
    this.state = state;
    if (post === undefined) return;
    this.attemptSeconds.push(this.seconds);
    const failure = this.fails(post) ? this.failure : undefined;
    if (failure === undefined) this.delivered.push(post);
    this.feed(failure === undefined ? { type: "delivered" } : { type: "failed", failure });
  }
}
