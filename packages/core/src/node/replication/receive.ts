import { groupBy } from "../../base/collections.ts";
import * as LIMITS from "../../base/limits.ts";
import { type Rejection, rejectionOf } from "../../base/rejection.ts";
import { MINUTE_MS, type Millis } from "../../base/time.ts";
import { isJsonObject } from "../../encoding/json.ts";
import type { LinkLifecycle } from "../connections/link-lifecycle.ts";
import type { ReachabilityReports } from "../failure-detection/reachability-reports.ts";
import type { Guests } from "../membership/guests.ts";
import { type Link, PerLink } from "../state/link.ts";
import type { NodeState } from "../state/state.ts";
import type { Apply } from "./apply.ts";

/** The sender's faults in the minute that began at `since`. */
interface Charged {
  since: Millis;
  faults: number;
}

/** Applies the records of a frame, and charges the sender's faults to the link. */
export class Receiver {
  readonly #state: NodeState;
  readonly #apply: Apply;
  readonly #reports: ReachabilityReports;
  readonly #links: LinkLifecycle;
  readonly #guests: Guests;
  readonly #onIncomplete: (link: Link) => void;
  readonly #charged = new PerLink((): Charged => ({ since: this.#state.now.monotonic, faults: 0 }));

  /** @param onIncomplete called if records were refused because their owner is not known yet */
  constructor(
    state: NodeState,
    apply: Apply,
    reports: ReachabilityReports,
    links: LinkLifecycle,
    guests: Guests,
    onIncomplete: (link: Link) => void,
  ) {
    this.#state = state;
    this.#apply = apply;
    this.#reports = reports;
    this.#links = links;
    this.#guests = guests;
    this.#onIncomplete = onIncomplete;
  }

  receive(link: Link, records: readonly unknown[]): void {
    const charged = this.#charged.of(link);
    const now = this.#state.now.monotonic;
    if (now >= charged.since + MINUTE_MS) Object.assign(charged, { since: now, faults: 0 });
    const stored = records.filter((record) => !isConnectivity(record));
    const rejections = [...this.#apply.applyAll(stored, link.id, LIMITS.refusalsPerMinute - charged.faults)];
    // Only the newest connectivity record of an owner counts, so a few are enough.
    for (const record of records.filter(isConnectivity).slice(0, LIMITS.refusalsPerMinute))
      rejections.push(...[this.#reports.receive(record, link.id) ?? []].flat());
    this.#report(link, rejections);
    charged.faults += rejections.filter(({ fault }) => fault === "sender").length;
    this.#guests.handleRecords(link, stored);
    if (rejections.some(({ code }) => code === "record_owner_unknown")) this.#onIncomplete(link);
    if (charged.faults > LIMITS.refusalsPerMinute) this.#links.end(link, rejectionOf("link_failures"));
  }

  /** Tells the host of refusals, one notice for each code. */
  #report({ id, peer }: Link, rejections: readonly Rejection[]): void {
    const refused = rejections.filter(({ code }) => code !== "record_held" && code !== "record_superseded");
    for (const [rejection, ...more] of groupBy(refused, ({ code }) => code).values())
      if (rejection !== undefined)
        this.#state.outbox.notify({ type: "refused", link: id, peer, rejection, count: 1 + more.length });
  }
}

/** Connectivity records are not stored. */
function isConnectivity(record: unknown): boolean {
  return isJsonObject(record) && record.kind === "connectivity";
}
