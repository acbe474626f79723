/** The kinds of steps in a history. Each step acts on the cluster, and tells the judge what result to expect. */
import { createHash } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import type { Random } from "@arctic/testkit/base/random.ts";
import { backUp } from "../../packages/agent/src/storage/state/backup.ts";
import { restore } from "../../packages/agent/src/storage/state/restore.ts";
import type { Result } from "./cli.ts";
import { type Cluster, OPERATORS } from "./cluster.ts";
import { Judge, Violation } from "./judge.ts";
import { bulkOutcomes, type Knowledge, type Origin, SUSPENDED, type Subject, type Value } from "./model.ts";
import { openRestored } from "./restored.ts";
import type { Site } from "./site.ts";
import { IMPORTED, type Item, serverFileWith, valueFrom } from "./subjects.ts";

/** Steps begin at fixed times, so that the same edit wins in each run of a seed. */
const STEP_MS = 30_000;
const RENEWAL_ROUND_MS = 10_000;
const HOUR_MS = 3_600_000;
/** A skewed clock reorders several steps, but stays within the five minutes that peers tolerate. */
const SKEWS_MS = [-130_000, 130_000];

export type Choice = readonly [kind: string, weight: number, play: () => unknown];

/** A time that lies between all earlier and all later writes, whatever the clocks show. */
export interface SafePoint {
  /** RFC 3339. */
  readonly at: string;
  /** The first step after that time. */
  readonly step: number;
}

export class Steps {
  /** The operators whose credentials work. */
  readonly operators = new Set<string>(OPERATORS);
  readonly safePoints: SafePoint[] = [];
  readonly log: string[] = [];
  readonly judge: Judge;
  readonly #cluster: Cluster;
  readonly #random: Random;
  readonly #backups: { readonly path: string; readonly site: Site; readonly known: Knowledge }[] = [];
  /** The sites that were partitioned or restored. Their change histories may have gaps. */
  readonly #interrupted = new Set<Site>();
  #serial = 0;
  #now: number;

  constructor(cluster: Cluster, random: Random) {
    this.#cluster = cluster;
    this.#random = random;
    this.judge = new Judge(cluster);
    this.#now = cluster.beginsAt;
  }

  /** Advances the clock to the time of the next step. */
  advance(): void {
    this.#serial += 1;
    this.#now += STEP_MS;
    this.#cluster.setTime(this.#now);
  }

  add(item: Item): Promise<void> {
    const setting = item.setting(this.#serial);
    return this.#write(item, `${item.add} ${item.settingFlag} ${setting}`, (key) => ({ setting, key }));
  }

  /** Adds a deleted device again, with one of its former keys. */
  async reinstate(item: Item): Promise<void> {
    const writes = [...this.judge.known].filter(({ subject }) => subject === item.subject);
    const key = this.#pick(writes.flatMap(({ value }) => value?.key ?? []));
    const setting = item.setting(this.#serial);
    const wireguardKey = Buffer.from(key, "base64url").toString("base64");
    const line = `${item.add} --dns ${setting} --public-key ${wireguardKey}`;
    const site = this.#pick(this.#cluster.running);
    await this.run(site, line);
    await this.judge.checkCommand(site, new Map());
    return this.#write(item, `${line} --reinstate`, () => ({ setting, key }));
  }

  /** Imports a server's file at its gateway. The file has a new key, or a former key that must not return. */
  async importFile(): Promise<void> {
    const { subject, gateway, group } = IMPORTED;
    const site = this.#cluster.running.find(({ name }) => name === gateway);
    if (site === undefined) return;
    const formerKeys = [...this.judge.known].flatMap((write) => (write.subject === subject && write.value?.key) || []);
    const key = this.#pick([createHash("sha256").update(`${this.#serial}`).digest("base64url"), ...formerKeys]);
    writeFileSync("wg0.conf", serverFileWith(key));
    const { known, state } = this.judge;
    const expected = new Map([[subject, bulkOutcomes(known, state.get(subject), { setting: group, key })]]);
    requireSuccess(await this.run(site, `devices import wg0.conf --group ${group}`, `key ${key.slice(0, 8)}`));
    await this.judge.checkCommand(site, expected);
  }

  edit(item: Item, present: Value): Promise<void> {
    const setting = item.setting(this.#serial);
    return this.#write(item, `${item.update} ${item.settingFlag} ${setting}`, () => ({ ...present, setting }));
  }

  rekey(item: Item, present: Value): Promise<void> {
    return this.#write(item, `${item.update} --new-key`, (key) => ({ ...present, key }));
  }

  /** The new key cannot be saved, so the old key must remain in force. */
  async rekeyIntoMissingFolder(item: Item): Promise<void> {
    const site = this.#pick(this.#cluster.running);
    await this.run(site, `${item.update} --new-key --out missing/device.conf`);
    await this.judge.checkUnchanged(site);
  }

  delete(item: Item): Promise<void> {
    return this.#write(item, item.delete, () => undefined);
  }

  /** The device expires during the next `waitAnHour`. */
  setExpiry(item: Item, present: Value): Promise<void> {
    const expiresAt = this.#now + HOUR_MS / 2;
    const line = `${item.update} --expires ${new Date(expiresAt).toISOString()}`;
    return this.#write(item, line, () => ({ ...present, expiresAt }));
  }

  async suspend(item: Item, present: Value): Promise<void> {
    await this.#write(item, item.update.replace("update", "suspend"), () => ({ ...present, expiresAt: SUSPENDED }));
    if (this.judge.state.get(item.subject)?.keptExpiry !== present.expiresAt)
      throw new Violation("a suspension loses the expiry", item.subject);
  }

  resume(item: Item, { keptExpiry, ...present }: Value): Promise<void> {
    // A rollback that restores a suspended device may not know its expiry.
    const isKnown = keptExpiry !== SUSPENDED;
    return this.#write(item, `${item.update.replace("update", "resume")}${isKnown ? "" : " --expires never"}`, () => {
      this.judge.resumed(present.key);
      return { ...present, expiresAt: isKnown ? keptExpiry : undefined };
    });
  }

  async waitAnHour(): Promise<void> {
    this.log.push("an hour passes");
    this.safePoints.push({ at: new Date(this.#now + HOUR_MS / 2).toISOString(), step: this.#serial + 1 });
    this.#now += HOUR_MS;
    this.#cluster.setTime(this.#now);
    await this.judge.checkSites();
  }

  backUp(): void {
    const site = this.#pick(this.#cluster.running);
    const path = `${site.name}-${this.#serial}.backup`;
    this.log.push(`at ${site.name}: arctic-agent backup ${path}`);
    backUp(site.stateDir, path, site.clock.now());
    this.#backups.push({ path, site, known: this.judge.known });
  }

  /**
   * Restores a site from its backup and reconnects it to the running sites. Writes that only this site knew about are
   * lost. A site that no member answers must stay closed until root opens it.
   */
  async restore(): Promise<void> {
    const { path, site, known } = this.#pick(this.#backups);
    this.log.push(`at ${site.name}: arctic-agent restore ${path}`);
    await this.#cluster.stop([site]);
    rmSync(site.stateDir, { recursive: true });
    restore(path, site.stateDir);
    this.judge.restored(site, known);
    this.#interrupted.add(site);
    await this.#cluster.start([site]);
    await openRestored(this.#cluster, site, this.log);
    await this.judge.checkSites();
  }

  /** A site loses its power, and starts again. */
  async cutPower(site = this.#pick(this.#cluster.running)): Promise<void> {
    if (site === this.#cluster.hq) await this.#waitForRenewals();
    this.log.push(`the power fails at ${site.name}`);
    await this.#cluster.cutPower(site);
    this.#interrupted.add(site);
    await this.judge.checkSites();
  }

  async #waitForRenewals(): Promise<void> {
    const { clock } = this.#cluster;
    await this.waitAnHour();
    const endsAtMs = clock.elapsedMs() + RENEWAL_ROUND_MS;
    await this.#cluster.waitUntil(() => clock.elapsedMs() > endsAtMs);
  }

  get hasBackup(): boolean {
    return this.#backups.length > 0;
  }

  /** Forgets the backups, which list members that are gone. */
  dropBackups(): void {
    this.#backups.length = 0;
  }

  /** The site's host is gone for good, and with it the writes that only this site knew about. */
  forget(site: Site): void {
    this.log.push(`the host of ${site.name} dies`);
    this.dropBackups();
    this.judge.restored(site, new Set());
    const replacement: Subject = `replacement ${this.#serial}`;
    this.#cluster.people.loseUnknown(site.name, this.judge.known, replacement);
    this.judge.noteFact(replacement, "");
    this.#interrupted.add(site);
  }

  /** Runs the following steps at these sites, which can reach only each other. */
  async connect(side: readonly Site[]): Promise<void> {
    const others = this.#cluster.sites.filter((site) => !side.includes(site));
    const names = side.map(({ name }) => name).join(" and ");
    this.log.push(others.length === 0 ? "all sites are connected" : `partition: on the side of ${names}`);
    await this.#cluster.stop(others);
    for (const site of others) this.#interrupted.add(site);
    await this.#cluster.start(side);
    await this.judge.checkSites();
  }

  skewClock(): void {
    const site = this.#pick(this.#cluster.sites);
    site.skewMs = this.#pick(SKEWS_MS);
    this.log.push(`the clock of ${site.name} is off by ${site.skewMs / 1000} s`);
  }

  /** Runs a command that changes one subject. `expect` receives the public key that the command printed. */
  async #write(item: Item, line: string, expect: (key: string | undefined) => Value | undefined): Promise<void> {
    const site = this.#pick(this.#cluster.running);
    const result = await this.run(site, line);
    requireSuccess(result);
    const { key } = valueFrom(JSON.parse(result.stdout));
    if (key !== undefined) this.log.push(`  key ${key.slice(0, 8)}`);
    await this.judge.checkCommand(site, new Map([[item.subject, [expect(key)]]]));
  }

  /** Runs a command as the given operator, or as any. */
  async run(site: Site, line: string, comment?: string, operator?: string): Promise<Result> {
    const text = `arctic ${line}${comment === undefined ? "" : `  # ${comment}`}`;
    const tool = line.startsWith("compose apply") ? "file" : undefined;
    const result = await this.#cluster.run(this.actAs(site, text, tool, operator), site, line);
    if (result.error !== undefined) this.log.push(`  fails with ${result.error}`);
    return result;
  }

  /** Makes an operator the origin of the next writes, and returns that operator. */
  actAs(site: Site, action: string, tool: Origin["tool"], operator = this.#pick([...this.operators])): string {
    this.judge.origin = { operator, step: this.#serial, tool };
    this.log.push(`${operator} at ${site.name}: ${action}`);
    return operator;
  }

  /** Whether the site's history may have gaps. */
  wasInterrupted(site: Site): boolean {
    return this.#interrupted.has(site);
  }

  #pick<T>(items: readonly T[]): T {
    const item = this.#random.pick(items);
    if (item === undefined) throw new Error("the step has nothing to choose from");
    return item;
  }
}

export function requireSuccess({ error, stderr }: Result): void {
  if (error !== undefined) throw new Violation(`the command fails with ${error}`, stderr);
}
