/** The steps that follow the loss of a host: its replacement, and the restore of a cluster's only gateway. */
import { rmSync } from "node:fs";
import type { Random } from "@arctic/testkit/base/random.ts";
import { CARETAKER, type Cluster } from "./cluster.ts";
import type { Site } from "./site.ts";
import { requireSuccess, type Steps } from "./steps.ts";
import { subjectsAt } from "./subjects.ts";

export class Hosts {
  readonly #cluster: Cluster;
  readonly #steps: Steps;
  readonly #random: Random;

  constructor(cluster: Cluster, steps: Steps, random: Random) {
    this.#cluster = cluster;
    this.#steps = steps;
    this.#random = random;
  }

  /**
   * A host loses its state, and a new host takes its place. The third site may be across a partition, with removals that
   * the command does not see. The partition then heals.
   */
  async replace(): Promise<void> {
    const cluster = this.#cluster;
    const site = this.#random.pick(cluster.running) as Site;
    const dead = this.#random.pick(cluster.sites.filter((other) => other !== site)) as Site;
    const oldId = dead.peerId;
    // A successor has no ticket, and waits for the members that used to dial the dead host.
    // It relays requests to whichever member answers, so their clocks must agree.
    const haveSameTime = cluster.running.every((other) => other === dead || other.skewMs === site.skewMs);
    const isSuccession = cluster.running.includes(dead) && this.#random.pick([true, false]) && haveSameTime;
    if (isSuccession) await site.client.dialMember({ address: dead.address });
    await cluster.stop([dead]);
    rmSync(dead.stateDir, { recursive: true });
    this.#steps.forget(dead);
    await this.#waitUntilDown(site, oldId);
    // The command relays a request to the new host, and its token is valid for only a minute.
    dead.skewMs = site.skewMs;
    await dead.start();
    await (isSuccession ? this.#succeed(site, oldId, dead) : this.#joinByTicket(site, oldId, dead));
    if (cluster.running.length < cluster.sites.length) {
      this.#steps.log.push("all sites are connected");
      await cluster.start(cluster.sites);
      await this.#steps.judge.checkRecords();
      // An edit from across the partition may still name the old host.
      await this.#moveSubjects(site, oldId, dead);
    }
    await this.#steps.judge.checkSites();
  }

  async #waitUntilDown(site: Site, id: Site["peerId"]): Promise<void> {
    const isDown = async () => (await site.client.getPeer(id)).is_down === true;
    if (!(await this.#cluster.waitUntil(isDown))) throw new Error(`${site.name} does not notice that ${id} is down`);
  }

  async #joinByTicket(site: Site, oldId: Site["peerId"], heir: Site): Promise<void> {
    const cluster = this.#cluster;
    const { ticket } = await this.#run(site, "peers invite");
    const join = `join ${ticket} --name ${heir.name} --recovery-token-file ${heir.name}/recovery.token`;
    requireSuccess(await cluster.run(CARETAKER, heir, join, `https://${heir.address}`));
    await cluster.waitUntilAnnounced(site, heir);
    await cluster.converge();
    // A late report from just before the host died can refute the first suspicion. The command says to wait then.
    await this.#waitUntilDown(site, oldId);
    await this.#moveSubjects(site, oldId, heir);
  }

  async #succeed(site: Site, oldId: Site["peerId"], heir: Site): Promise<void> {
    const cluster = this.#cluster;
    const moving = await subjectsAt(site.client, oldId);
    const line = `peers replace ${oldId} --recovery-token-file ${heir.name}/recovery.token`;
    this.#steps.log.push(`${CARETAKER} at the new ${heir.name}: arctic ${line}`);
    requireSuccess(
      await cluster.run(cluster.copyConfig(CARETAKER, "successor"), heir, line, `https://${heir.address}`),
    );
    await cluster.waitUntilAnnounced(site, heir);
    await this.#judgeMove(site, moving);
  }

  async #moveSubjects(site: Site, oldId: Site["peerId"], heir: Site): Promise<void> {
    const moving = await subjectsAt(site.client, oldId);
    await this.#run(site, `peers replace ${oldId} --with ${heir.peerId}`);
    await this.#judgeMove(site, moving);
  }

  async #judgeMove(site: Site, moving: Awaited<ReturnType<typeof subjectsAt>>): Promise<void> {
    this.#steps.judge.moved(moving, CARETAKER);
    await this.#cluster.converge();
    await this.#steps.judge.checkCommand(site, new Map());
  }

  /** Revokes all peers but hq, and keeps only a backup from after that. */
  async shrink(): Promise<void> {
    const { hq, sites } = this.#cluster;
    this.#steps.dropBackups();
    for (const site of sites.filter((other) => other !== hq)) {
      await this.#run(hq, `peers delete ${site.peerId}`);
      await this.#cluster.stop([site]);
    }
    await this.#steps.judge.checkSites();
    this.#steps.backUp();
  }

  /** The only gateway loses its later removals, so the restore step finds it closed. Once opened, it stays open. */
  async restoreOnlyGateway(): Promise<void> {
    await this.#steps.restore();
    await this.#steps.cutPower(this.#cluster.hq);
    await this.#run(this.#cluster.hq, "status");
  }

  async #run(site: Site, line: string): Promise<{ ticket?: string }> {
    this.#steps.log.push(`${CARETAKER} at ${site.name}: arctic ${line}`);
    const result = await this.#cluster.run(CARETAKER, site, line);
    requireSuccess(result);
    return JSON.parse(result.stdout);
  }
}
