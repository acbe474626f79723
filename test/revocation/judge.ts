/** Tracks what each site knows according to the model, and compares the agents with it. */

import type { Cluster } from "./cluster.ts";
import {
  deletionsOf,
  isExpired,
  isSame,
  isSuspended,
  type Knowledge,
  type Origin,
  type Outcomes,
  outcomesOf,
  revocationsOf,
  type State,
  SUSPENDED,
  type Subject,
  undoWrites,
  type Value,
  withSuspension,
  withWrite,
} from "./model.ts";
import type { Site } from "./site.ts";
import { DEVICES, ITEMS, readState } from "./subjects.ts";

/** A difference between the product and the model. A search counts its failures by `kind`. */
export class Violation extends Error {
  readonly kind: string;

  constructor(kind: string, detail: string) {
    super(`${kind}: ${detail}`);
    this.kind = kind;
  }
}

export class Judge {
  /** The origin of the command that is checked next. */
  origin: Origin = { operator: "", step: 0 };
  readonly #cluster: Cluster;
  readonly #knownBySite = new Map<Site, Knowledge>();
  #state: State = new Map();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  /** The state of the running sites, as of the last check. */
  get state(): State {
    return this.#state;
  }

  /** The writes that the running sites know about. */
  get known(): Knowledge {
    return new Set(this.#cluster.running.flatMap((site) => [...(this.#knownBySite.get(site) ?? [])]));
  }

  /** A restored site knows only what its backup holds. */
  restored(site: Site, known: Knowledge): void {
    this.#knownBySite.set(site, known);
  }

  /**
   * Checks the effect of a command, and records its writes. Subjects without an entry in `expected` must be unchanged.
   */
  async checkCommand(site: Site, expected: ReadonlyMap<Subject, Outcomes>): Promise<void> {
    const found = await readState(site.client);
    for (const { subject } of ITEMS) {
      const before = this.#state.get(subject);
      const after = found.get(subject);
      // Each write of a suspended device suspends its key again, including a new key.
      const suspends = after?.expiresAt === SUSPENDED && !isSame(before, after);
      const maySuspend = [before, ...(expected.get(subject) ?? [])].some((value) => value?.expiresAt === SUSPENDED);
      if (suspends && (maySuspend || isSuspended(this.known, after.key)))
        this.#share(withSuspension(this.known, after.key, true, this.origin));
      this.#compare(site, subject, after, expected.get(subject) ?? [before]);
      if (!isSame(before, after)) this.#share(withWrite(this.known, subject, after, this.origin, before));
    }
    this.#state = found;
    await this.#cluster.converge();
    await this.#checkDataplanes();
  }

  /**
   * Checks a recovery that undoes an operator's writes from a step on. `told` is the command's output, which must name
   * each subject that returns.
   */
  async checkUndone(operator: string, step: number, told: string): Promise<void> {
    const before = this.#state;
    undoWrites(this.known, { operator, step });
    await this.#cluster.converge();
    const found = await readState(this.#cluster.hq.client);
    for (const { subject } of ITEMS) {
      const key = before.get(subject)?.key;
      const isOtherKeyBack = outcomesOf(this.known, subject).some(
        (value) => value?.key !== undefined && value.key !== key,
      );
      const hasReturned = found.has(subject) && (!before.has(subject) || found.get(subject)?.key !== key);
      if (hasReturned && !told.includes(subject)) throw new Violation("access returns silently", subject);
      // The key of a discarded version counts as revoked. If such a version returns, the CLI deletes the device.
      if (isOtherKeyBack && !found.has(subject))
        this.#share(withWrite(this.known, subject, undefined, { operator: "", step }));
    }
    await this.checkSites();
  }

  /** Records the writes that give subjects another gateway, and keep their values. */
  moved(subjects: readonly Subject[], operator: string): void {
    const origin = { operator, step: 0 };
    for (const [subject, value] of this.#state) {
      if (!subjects.includes(subject)) continue;
      this.#share(withWrite(this.known, subject, value, origin, value));
      if (value.expiresAt === SUSPENDED) this.#share(withSuspension(this.known, value.key, true, origin));
    }
  }

  resumed(key: string | undefined): void {
    this.#share(withSuspension(this.known, key, false, this.origin));
  }

  /** Records a fact that the running sites know. */
  noteFact(subject: Subject, operator: string): void {
    this.#share(withWrite(this.known, subject, undefined, { operator, step: 0 }));
  }

  /** Records a fact about people or their devices, and checks its effect. */
  async checkFact(subject: Subject, operator: string): Promise<void> {
    this.noteFact(subject, operator);
    await this.checkSites();
  }

  /** Checks that a failed command has changed nothing. */
  async checkUnchanged(site: Site): Promise<void> {
    const found = await readState(site.client);
    const changed = ITEMS.find(({ subject }) => !isSame(this.#state.get(subject), found.get(subject)));
    if (changed !== undefined) throw new Violation("a failed command has made a change", changed.subject);
  }

  async checkSites(): Promise<void> {
    await this.checkRecords();
    await this.#checkDataplanes();
  }

  /**
   * Lets the running sites exchange their records. All sites must then show the same state, and the model must accept
   * that state.
   */
  async checkRecords(): Promise<void> {
    await this.#cluster.converge();
    this.#share(this.known);
    for (const [index, site] of this.#cluster.running.entries()) {
      const found = await readState(site.client);
      for (const { subject } of ITEMS) {
        const expected = index === 0 ? outcomesOf(this.known, subject) : [this.#state.get(subject)];
        this.#compare(site, subject, found.get(subject), expected);
      }
      this.#state = found;
    }
  }

  /** Each gateway must admit exactly the keys of its devices that are in force and unexpired. */
  async #checkDataplanes(): Promise<void> {
    for (const site of this.#cluster.running) {
      const devices = DEVICES.filter(({ gateway }) => gateway === site.name);
      const signed = devices
        .map(({ subject }) => this.#state.get(subject))
        .flatMap((value) => (isExpired(value, site.clock.now()) ? [] : (value?.key ?? [])));
      const { people } = this.#cluster;
      const enrolled = people
        .devicesLeft(this.known)
        .filter((device) => device.site === site.name && !people.isSuspended(device, this.known));
      const keys = [...signed, ...enrolled.map(({ key }) => key)];
      const isRight = (): boolean => site.admittedKeys?.toSorted().join() === keys.toSorted().join();
      if (!isRight() && !(await this.#cluster.waitUntil(isRight)))
        throw new Violation("a gateway admits the wrong keys", `${site.name}: [${site.admittedKeys}], not [${keys}]`);
      const lapsed = (await site.client.allPeople()).find(({ leases }) => leases.some(({ is_active }) => !is_active));
      if (lapsed !== undefined)
        throw new Violation("a lease does not cover all gateways", `at ${site.name}: ${JSON.stringify(lapsed)}`);
    }
  }

  #share(known: Knowledge): void {
    for (const site of this.#cluster.running) this.#knownBySite.set(site, known);
  }

  #compare(site: Site, subject: Subject, found: Value | undefined, expected: Outcomes): void {
    const isLocked = isSuspended(this.known, found?.key);
    if (isLocked && found?.expiresAt !== SUSPENDED)
      throw new Violation("a suspended device is back", `${subject} at ${site.name}`);
    // A resumption checks the expiry that a suspension hides.
    const hidden = isLocked ? { expiresAt: SUSPENDED, keptExpiry: found?.keptExpiry } : {};
    if (expected.some((value) => isSame(value && { ...value, ...hidden }, found))) return;
    const text = (value: Value | undefined): string => JSON.stringify(value) ?? "absent";
    const detail = `at ${site.name}, the ${subject} is ${text(found)}, but must be ${expected.map(text).join(" or ")}`;
    throw new Violation(this.#classify(subject, found, expected), detail);
  }

  #classify(subject: Subject, found: Value | undefined, expected: Outcomes): string {
    const [kind] = subject.split(" ");
    if (found === undefined) return `a ${kind} is lost`;
    const hasWrongKey = expected.every((value) => value?.key !== found.key);
    if (hasWrongKey && revocationsOf(this.known, found.key).length > 0) return "a revoked key works";
    if (expected.every((value) => value !== undefined && value.expiresAt !== found.expiresAt))
      return "a device has the wrong expiry";
    if (expected.includes(undefined) && deletionsOf(this.known, subject).length > 0) return `a deleted ${kind} is back`;
    return hasWrongKey ? "a device has the wrong key" : `a ${kind} has the wrong settings`;
  }
}
