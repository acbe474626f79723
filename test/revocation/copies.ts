/**
 * The steps that write saved values again: a pipeline's file, an inventory program, and a rollback. Each first acts without
 * optional flags, and adds a flag only if a refusal asks for it.
 */
import { ApiError, type Change, type Device, type Rule } from "@arctic/client";
import type { Random } from "@arctic/testkit/base/random.ts";
import type { Result } from "./cli.ts";
import type { Cluster } from "./cluster.ts";
import { Violation } from "./judge.ts";
import {
  bulkOutcomes,
  isExpired,
  type Knowledge,
  type Outcomes,
  revocationsOf,
  type State,
  type Subject,
  undoesClosing,
  type Value,
} from "./model.ts";
import type { Site } from "./site.ts";
import { requireSuccess, type Steps } from "./steps.ts";
import { ITEMS, valueFrom } from "./subjects.ts";

interface Saved {
  readonly path: string;
  readonly state: State;
  readonly known: Knowledge;
  readonly devices: readonly Device[];
  readonly rules: readonly Rule[];
}

const UNDO = "--undo all";
/** The flags that answer a refusal. */
const REMEDIES: Readonly<Record<string, readonly string[]>> = {
  PEER_UNREACHABLE: ["--ignore-unreachable"],
  NOT_IN_FILE: ["--prune", "--no-prune"],
  UNDOES_CHANGES: [UNDO],
};
/** The share of refusals after which the operator gives up. */
const GIVING_UP_SHARE = 0.2;

export class Copies {
  readonly #cluster: Cluster;
  readonly #steps: Steps;
  readonly #random: Random;
  readonly #saved: Saved[] = [];

  constructor(cluster: Cluster, steps: Steps, random: Random) {
    this.#cluster = cluster;
    this.#steps = steps;
    this.#random = random;
  }

  /** Exports a file, and saves the inventory. */
  async save(): Promise<void> {
    const path = `cluster-${this.#saved.length}.json`;
    const site = this.#anySite();
    requireSuccess(await this.#steps.run(site, `compose export --out ${path}`));
    const { state, known } = this.#steps.judge;
    this.#saved.push({
      path,
      state,
      known,
      devices: await site.client.allDevices(),
      rules: await site.client.allRules(),
    });
  }

  async applyOldFile(): Promise<void> {
    const { path, state, known } = this.#random.pick(this.#saved) as Saved;
    const { judge } = this.#steps;
    // The command writes through the first peer in the file that answers.
    const site = this.#cluster.running[0] as Site;
    await this.#cluster.waitUntilNoticed(site);
    const { flags } = (await this.#insist(site, `compose apply ${path}`)) ?? {};
    if (flags === undefined) return;
    const hasDevices = [...state.values()].some(({ key }) => key !== undefined);
    const expected = new Map<Subject, Outcomes>();
    for (const { subject, gateway } of ITEMS) {
      const isPruned = !flags.includes("--no-prune") && (hasDevices || !subject.startsWith("device "));
      // If a subject's gateway is across the partition, --ignore-unreachable skips writes but not deletions.
      const isSkipped =
        flags.includes("--ignore-unreachable") &&
        this.#cluster.sites.some(({ name, isRunning }) => name === gateway && !isRunning);
      const wanted = state.get(subject);
      if (wanted ? !isSkipped : isPruned) expected.set(subject, this.#outcomesOfCopy(subject, wanted, flags));
    }
    for (const fact of this.#cluster.people.lockOutsOfFile(known, judge.known)) judge.noteFact(fact, "");
    await judge.checkCommand(site, expected);
  }

  /** A program writes one saved item. Of a device, it knows neither the expiry nor the options. */
  async writeInventory(): Promise<void> {
    const { devices, rules } = this.#random.pick(this.#saved) as Saved;
    const item = this.#random.pick([...devices, ...rules]);
    if (item === undefined) return;
    const { judge } = this.#steps;
    const site = this.#anySite();
    const subject: Subject = `${"from" in item ? "rule" : "device"} ${item.name}`;
    const operator = this.#steps.actAs(site, `a program writes the ${subject}`, "program");
    const outcome = await this.#cluster.runProgram(operator, site, (client) => {
      if ("from" in item) return client.putRule(item.name, { from: item.from, to: item.to, ports: item.ports });
      const { peer_id, public_key, address, groups, dns } = item;
      return client.putDevice(item.name, { peer_id, public_key, address, groups, dns });
    });
    if (outcome instanceof ApiError) {
      this.#steps.log.push(`  fails with ${outcome.code}`);
      if (outcome.status !== 409) throw new Violation(`the program fails with ${outcome.code}`, outcome.message);
      return judge.checkUnchanged(site);
    }
    const { expiresAt, keptExpiry } = judge.state.get(subject) ?? {};
    const wanted = { ...valueFrom({ ...item }), expiresAt, keptExpiry };
    await judge.checkCommand(site, new Map([[subject, this.#outcomesOfCopy(subject, wanted, [])]]));
  }

  /**
   * Rolls back the latest change, or to a recent change. The peer's history supplies the earlier values, and the model
   * decides which values may be restored.
   */
  async rollBack(): Promise<void> {
    const { judge } = this.#steps;
    const site = this.#anySite();
    const recent = (await changesAt(site)).slice(0, 4);
    const target = this.#random.pick(recent);
    if (target === undefined) return;
    const [latest] = (await site.client.getHistory({ limit: 1 })).changes;
    const isNamed = target.id !== latest?.id || this.#random.next() < 0.5;
    const outcome = await this.#insist(site, isNamed ? `rollback ${target.id}` : "rollback");
    if (outcome === undefined) return;
    const { undoes } = JSON.parse(outcome.result.stdout) as { undoes: string[] };
    const expected = new Map<Subject, Outcomes>();
    // Read the history again. A received change enters the history only once it is on disk, so the command may have
    // seen more changes than the first read did.
    const undone = (await changesAt(site)).filter(({ id }) => id === target.id || undoes.includes(id));
    const isOfTarget = ({ id, batch }: Change) => id === target.id || (batch && batch.id === target.batch?.id);
    const mayUndo = (change: Change) =>
      outcome.flags.includes(UNDO) || change.by_name === judge.origin.operator || (isNamed && isOfTarget(change));
    // The oldest change of each subject comes last.
    for (const change of undone) {
      const subject = subjectOf(change);
      const wanted = change.before && valueFrom(change.before);
      const outcomes = bulkOutcomes(judge.known, judge.state.get(subject), wanted);
      const isNamedDeletion = change.id === target.id && change.after === undefined;
      const mustReturn = undoes.length === 1 && this.#wasDeletedOnce(wanted) && !this.#steps.wasInterrupted(site);
      if (!isNamedDeletion) expected.set(subject, outcomes);
      else expected.set(subject, mustReturn ? [wanted] : [wanted, ...outcomes]);
    }
    for (const change of undone) if (!mayUndo(change)) expected.delete(subjectOf(change));
    await judge.checkCommand(site, expected);
  }

  /** A device with a rule of its own is deleted, and a newcomer asks for its name. */
  async reuseName(): Promise<void> {
    const site = this.#anySite();
    const name = `guest-${this.#steps.log.length}`;
    const add = `devices add ${name} --peer north`;
    for (const line of [add, `access allow --name ${name} --from ${name} --to office`, `devices delete ${name}`])
      requireSuccess(await this.#steps.run(site, line));
    if ((await this.#steps.run(site, add)).error === undefined)
      throw new Violation("a new device inherits a rule", `the rule ${name} still names it`);
    requireSuccess(await this.#steps.run(site, `access delete ${name}`));
    await this.#steps.judge.checkSites();
  }

  /** Repeats a command with the flags that its refusals ask for. Returns nothing if the operator gives up. */
  async #insist(site: Site, line: string): Promise<{ result: Result; flags: string[] } | undefined> {
    const flags: string[] = [];
    const operator = this.#random.pick([...this.#steps.operators]);
    for (;;) {
      const result = await this.#steps.run(site, [line, ...flags].join(" "), undefined, operator);
      const isGap = result.error === "HISTORY_GAP" && this.#steps.wasInterrupted(site);
      const remedies = REMEDIES[result.error ?? ""] ?? [];
      if (!isGap && (remedies.length === 0 || remedies.some((flag) => flags.includes(flag)))) {
        requireSuccess(result);
        return { result, flags };
      }
      await this.#steps.judge.checkUnchanged(site);
      if (isGap || this.#random.next() < GIVING_UP_SHARE) return undefined;
      flags.push(this.#random.pick(remedies) as string);
    }
  }

  #outcomesOfCopy(subject: Subject, wanted: Value | undefined, flags: readonly string[]): Outcomes {
    const { known, state, origin } = this.#steps.judge;
    const present = state.get(subject);
    const isBarred = !flags.includes(UNDO) && undoesClosing(known, subject, present, wanted, origin);
    return isBarred ? [present] : bulkOutcomes(known, present, wanted);
  }

  /** Whether a single deletion is the only reason that this device is not in force. */
  #wasDeletedOnce(device: Value | undefined): boolean {
    const revocations = revocationsOf(this.#steps.judge.known, device?.key);
    const isLive = !isExpired(device, this.#cluster.clock.now());
    return revocations.length === 1 && revocations[0]?.value === undefined && isLive;
  }

  #anySite(): Site {
    return this.#random.pick(this.#cluster.running) as Site;
  }
}

/** Returns the changes to the model's subjects in a site's history, newest first. */
async function changesAt(site: Site): Promise<Change[]> {
  const { changes } = await site.client.getHistory({ limit: 1000 });
  return changes.filter((change) => ITEMS.some(({ subject }) => subject === subjectOf(change)));
}

function subjectOf({ type, name }: Change): Subject {
  return `${type} ${name}` as Subject;
}
