/**
 * Three sites and three operators on virtual time. The CLI forms the cluster once, and each history starts from a copy
 * of that state. The sides of a partition take turns: while operators work on one side, the agents on the other side
 * are stopped.
 */
import { cpSync, existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ApiError, type Client, createClient } from "@arctic/client";
import { createMovedClock } from "@arctic/testkit/doubles/moved-clock.ts";
import { currentCluster, type KnownCluster } from "../../packages/cli/src/config/config.ts";
import { readConfig } from "../../packages/cli/src/config/config-file.ts";
import { credentialsOf, trustOfCluster } from "../../packages/cli/src/session/clients.ts";
import { type Result, runCli } from "./cli.ts";
import { enrolPeople, People, peerStartedBy } from "./people.ts";
import { Site } from "./site.ts";
import { forgetSpentTokens, loseUnsyncedTokens } from "./tokens.ts";

export const OPERATORS = ["ana", "ben", "eva"] as const;
/** A colleague whom the first operator has invited. */
export const LEAVER = "lea";
/** The operator who replaces and revokes hosts. No recovery undoes this operator's decisions, so the hosts stay members. */
export const CARETAKER = "ivo";
/** A colleague who may change hosts, but no access. */
export const HOSTS_ONLY = "max";
/** An admin of both this cluster and the older cluster. */
export const MERGER = "mia";
/** Outside the folder that `reset` empties. */
export const LICENSE_KEY = "../license.key";

/** On a disk, syncing the databases takes a fifth of the time. */
const MEMORY_FOLDER = existsSync("/dev/shm") ? "/dev/shm" : tmpdir();
const TICK_MS = 200;
/** Loopback delivers a message within a turn of the event loop, however busy the machine is. */
const TURNS_PER_TICK = 8;
const WAIT_LIMIT_MS = 120_000;

export class Cluster {
  readonly clock = createMovedClock();
  /** The time at which each history begins, well after the cluster was formed. */
  readonly beginsAt = Math.ceil(this.clock.now() / 1000) * 1000 + 3_600_000;
  readonly #folder = mkdtempSync(join(MEMORY_FOLDER, "arctic-revocation-"));
  readonly hq = new Site("hq", "10.1.0.1/24", this.#folder, this.clock);
  readonly sites = [
    this.hq,
    ...["north", "south"].map((name, at) => new Site(name, `10.${2 + at}.0.1/24`, this.#folder, this.clock)),
  ];
  /** The only host of an older cluster. It runs only for a merge. */
  readonly older = new Site("west", "10.4.0.1/24", this.#folder, this.clock);
  people = new People([]);

  get running(): Site[] {
    return this.sites.filter(({ isRunning }) => isRunning);
  }

  get #allSites(): Site[] {
    return [...this.sites, this.older];
  }

  /** Forms the cluster. From then on, the process works in a folder that `reset` empties. */
  async form(): Promise<void> {
    process.env.XDG_CACHE_HOME = join(this.#folder, "cache");
    this.#enterEmptyFolder();
    for (const site of this.#allSites) await site.start();
    const must = async (line: string, site = this.hq, operator = "founder"): Promise<{ ticket?: string }> => {
      const { error, stdout, stderr } = await this.run(operator, site, line, `https://${site.address}`);
      if (error !== undefined) throw new Error(`the cluster could not be formed: ${stderr}`);
      return JSON.parse(stdout);
    };
    const hostFlags = ({ name }: Site): string => `--name ${name} --recovery-token-file ${name}/recovery.token`;
    await must(`init ${hostFlags(this.older)} --license-key ../older.key`, this.older, MERGER);
    const peers = [await peerStartedBy(() => must(`init ${hostFlags(this.hq)} --license-key ${LICENSE_KEY}`))];
    for (const site of this.sites.slice(1))
      peers.push(
        await peerStartedBy(async () => must(`join ${(await must("peers invite")).ticket} ${hostFlags(site)}`, site)),
      );
    for (const site of this.sites) await this.waitUntilAnnounced(this.hq, site);
    await must("networks add 10.1.0.0/24 --name office --peer hq");
    await must("networks add 10.2.0.0/24 --name plant --peer north");
    await must("devices range 10.99.0.0/24");
    for (const name of [...OPERATORS, CARETAKER, MERGER, HOSTS_ONLY]) {
      const rights = name === HOSTS_ONLY ? "--scopes peers.read,peers.write" : "--role admin";
      await must(`login ${(await must(`credentials invite --name ${name} ${rights}`)).ticket}`, this.hq, name);
    }
    const enrolled = await enrolPeople(peers, (line) => must(line, this.hq, CARETAKER).then(() => this.converge()));
    this.people = enrolled.people;
    await must(`credentials create --name ${LEAVER} --role admin`, this.hq, OPERATORS[0]);
    await this.converge();
    await this.stop(this.#allSites);
    enrolled.issueTokensAt(this.hq.stateDir);
    for (const { name, stateDir } of this.#allSites) cpSync(stateDir, join(this.#folder, name), { recursive: true });
  }

  /** Restores the state after `form`, and starts all agents. */
  async reset(): Promise<void> {
    await this.stop(this.#allSites);
    this.#enterEmptyFolder();
    this.setTime(this.beginsAt);
    this.people.beginHistory();
    forgetSpentTokens();
    for (const site of this.#allSites) {
      mkdirSync(site.stateDir, { mode: 0o700 });
      cpSync(join(this.#folder, site.name), site.stateDir, { recursive: true });
      site.skewMs = 0;
      site.isBehindNat = false;
    }
    await this.start(this.sites);
    await this.converge();
  }

  setTime(at: number): void {
    this.clock.set(at - this.clock.now());
  }

  /** Runs a command line at a site. The operator's computer uses that site's clock. */
  run(operator: string, site: Site, line: string, url = site.url): Promise<Result> {
    return this.runLocally(operator, site, `${line} --url ${url} --timeout 90`);
  }

  /** Runs a command line without naming an agent. `cutAt` is as for {@link runCli}. */
  async runLocally(operator: string, site: Site, line: string, cutAt?: number): Promise<Result> {
    const flags = ["--config", this.configOf(operator)];
    return this.#onClockOf(site, () => runCli([...line.split(" "), ...flags, "--yes", "--json"], cutAt));
  }

  /** Calls a site's API with an operator's credential. Returns the agent's refusal, if there is one. */
  async runProgram(operator: string, site: Site, call: (client: Client) => Promise<unknown>): Promise<unknown> {
    const known = currentCluster(readConfig(this.configOf(operator))) as KnownCluster;
    const client = createClient({ endpoints: [site.url], auth: credentialsOf(known), trust: trustOfCluster(known) });
    return this.#onClockOf(site, () => call(client))
      .catch((error: unknown) => (error instanceof ApiError ? error : Promise.reject(error)))
      .finally(() => client.close());
  }

  async #onClockOf<T>(site: Site, work: () => Promise<T>): Promise<T> {
    const { now } = Date;
    Date.now = site.clock.now;
    try {
      return await this.#whileTimePasses(work());
    } finally {
      Date.now = now;
    }
  }

  /** Copies an operator's configuration for the rest of the history. Returns the operator name of the copy. */
  copyConfig(operator: string, name: string): string {
    const copy = `current/${name}`;
    cpSync(this.configOf(operator), this.configOf(copy));
    return copy;
  }

  configOf(operator: string): string {
    return join(this.#folder, `${operator}.yaml`);
  }

  async stop(sites: readonly Site[]): Promise<void> {
    await this.#whileTimePasses(Promise.all(sites.map((site) => site.stop())));
  }

  /** Starts agents. An agent without neighbours waits ten seconds before it writes. */
  async start(sites: readonly Site[]): Promise<void> {
    for (const site of sites) await site.start();
    if (this.running.length === 1) this.clock.pass(10_000);
  }

  /** Restarts a site from its files as they were while its agent ran. Of the unsynced writes, only tokens are lost. */
  async cutPower(site: Site): Promise<void> {
    const disk = `${site.stateDir}.cut`;
    mkdirSync(disk, { mode: 0o700 });
    cpSync(site.stateDir, disk, { recursive: true });
    loseUnsyncedTokens(site.stateDir, disk);
    await this.stop([site]);
    rmSync(site.stateDir, { recursive: true });
    renameSync(disk, site.stateDir);
    await this.start([site]);
  }

  /** Waits until the running agents have the same records. */
  async converge(): Promise<void> {
    const hasConverged = await this.waitUntil(async () => {
      const { running } = this;
      const statuses = await Promise.all(running.map(({ client }) => client.getStatus()));
      const linksOf = (site: Site) => running.filter((one) => one !== site && !(one.isBehindNat && site.isBehindNat));
      const isLinked = running.every((site, at) => (statuses[at]?.totals.connected ?? 0) >= linksOf(site).length);
      return isLinked && new Set(statuses.map(({ hashes }) => JSON.stringify(hashes))).size === 1;
    });
    if (!hasConverged) throw new Error("the running agents do not converge");
  }

  /** Waits until a site knows that a new member has a data plane. */
  async waitUntilAnnounced({ client }: Site, member: Site): Promise<void> {
    const isAnnounced = async () => (await client.getPeer(member.peerId)).has_dataplane === true;
    if (!(await this.waitUntil(isAnnounced))) throw new Error(`${member.name} does not announce its data plane`);
  }

  /** Waits until a site reports the stopped agents as unreachable. */
  async waitUntilNoticed({ name, client }: Site): Promise<void> {
    const hasNoticed = async () => (await client.allPeers()).every(({ state }) => state !== "idle");
    if (!(await this.waitUntil(hasNoticed))) throw new Error(`${name} does not notice the partition`);
  }

  /**
   * Advances virtual time until the condition holds. Returns false if the condition still fails after two virtual
   * minutes.
   */
  async waitUntil(condition: () => boolean | Promise<boolean>): Promise<boolean> {
    const endsAt = this.clock.elapsedMs() + WAIT_LIMIT_MS;
    for (let ticks = 1; this.clock.elapsedMs() < endsAt; ticks += 1) {
      for (let tick = 0; tick < ticks; tick += 1) await this.#tick();
      if (await condition()) return true;
    }
    return false;
  }

  /** Advances virtual time while running work that depends on the agents' timers. */
  async #whileTimePasses<T>(work: Promise<T>): Promise<T> {
    const timer = setInterval(() => this.clock.pass(TICK_MS / TURNS_PER_TICK), 5);
    return work.finally(() => clearInterval(timer));
  }

  async remove(): Promise<void> {
    await this.stop(this.#allSites);
    for (const site of this.#allSites) site.close();
    process.chdir(tmpdir());
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #tick(): Promise<void> {
    for (let turn = 0; turn < TURNS_PER_TICK; turn += 1) {
      this.clock.pass(TICK_MS / TURNS_PER_TICK);
      await nextTurn();
    }
  }

  #enterEmptyFolder(): void {
    const current = join(this.#folder, "current");
    rmSync(current, { recursive: true, force: true });
    mkdirSync(current, { mode: 0o700 });
    process.chdir(current);
  }
}
