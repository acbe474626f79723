/**
 * The steps of a company whose branches are behind NAT, so that only they can dial. One branch may be off during any step.
 * A procedure may be interrupted at any of its messages, and is repeated after it has finished.
 */
import { rmSync } from "node:fs";
import { isEnded } from "@arctic/controlplane";
import type { Random } from "@arctic/testkit/base/random.ts";
import type { PeerId } from "../../packages/core/src/index.ts";
import { CARETAKER, type Cluster, HOSTS_ONLY, LICENSE_KEY } from "./cluster.ts";
import { Violation } from "./judge.ts";
import type { Subject } from "./model.ts";
import { factsIn } from "./people.ts";
import { carryOut } from "./procedure.ts";
import type { Site } from "./site.ts";
import { type Choice, requireSuccess, type Steps } from "./steps.ts";
import { subjectsAt } from "./subjects.ts";

const RULE = "console";
const FOUNDER_REVOKED: Subject = "credential founder";

export class Branches {
  readonly #cluster: Cluster;
  readonly #steps: Steps;
  readonly #random: Random;
  readonly #branches: readonly Site[];
  /** The site whose gateway a rule opens. It is one of the two whose networks always exist. */
  readonly #opened: Site;
  readonly #deadIds: PeerId[] = [];
  /** The configuration of the highest operator. */
  #owner = "founder";
  #founderId = "";
  #isFounder = true;

  constructor(cluster: Cluster, steps: Steps, random: Random) {
    this.#cluster = cluster;
    this.#steps = steps;
    this.#random = random;
    this.#branches = cluster.sites.filter((site) => site !== cluster.hq);
    this.#opened = random.pick(cluster.sites.slice(0, 2)) as Site;
  }

  get choices(): Choice[] {
    const off = this.#branches.find(({ isRunning }) => !isRunning);
    return [
      off === undefined ? ["branch off", 20, () => this.#switchOff()] : ["branch on", 3, () => this.heal()],
      ["rename", 4, () => this.#swapNames()],
      ["rotate", this.#isFounder ? 6 : 0, () => this.#rotate()],
      ["power cut", 3, () => this.#steps.cutPower()],
      ["succeed", 5, () => this.#succeed(false)],
      ["succeed by license", 10, () => this.#succeed(true)],
    ];
  }

  /** Call it while all sites are connected. */
  async begin(): Promise<void> {
    const cluster = this.#cluster;
    await this.#steps.waitAnHour();
    this.#steps.log.push("the branches move behind NAT, and all clocks are set");
    await cluster.stop(cluster.sites);
    for (const site of cluster.sites) Object.assign(site, { skewMs: 0, isBehindNat: site !== cluster.hq });
    await cluster.start(cluster.sites);
    await cluster.converge();
    this.#owner = cluster.copyConfig("founder", "owner");
    const { credentials } = await this.#run(this.#owner, cluster.hq, "credentials list");
    this.#founderId = credentials.find(({ is_current }: { is_current: boolean }) => is_current).client_id;
    const rule = `--name ${RULE} --from plant,office --to ${this.#opened.name}.gateway --ports ssh`;
    await this.#run(CARETAKER, cluster.hq, `access allow ${rule}`);
    await this.check();
  }

  /** Starts the branch that is off. Its records may still name a dead host, so the replacement is repeated. */
  async heal(): Promise<void> {
    const { hq, sites } = this.#cluster;
    const { judge, log } = this.#steps;
    log.push("all sites are connected");
    await this.#cluster.start(sites);
    await judge.checkRecords();
    for (const id of this.#deadIds) {
      const moving = await subjectsAt(hq.client, id);
      const isMember = async () => (await hq.client.allPeers()).some((peer) => peer.id === id && !isEnded(peer));
      if (moving.length === 0 && !(await isMember())) continue;
      await this.#cluster.waitUntil(async () => !(await isMember()) || (await hq.client.getPeer(id)).is_down === true);
      await this.#run(CARETAKER, hq, `peers replace ${id} --with ${hq.peerId}`);
      judge.moved(moving, CARETAKER);
      await this.#cluster.converge();
    }
    await this.check();
  }

  /** @param name the present name of the peer whose gateway the rule must open. */
  async check(name = this.#opened.name): Promise<void> {
    const { judge } = this.#steps;
    await judge.checkSites();
    for (const site of this.#cluster.running) {
      const opened = (await site.client.allRules()).find((rule) => rule.name === RULE)?.to.join();
      if (opened !== `${name}.gateway`)
        throw new Violation("a rule opens another gateway", `${opened} at ${site.name}`);
      const isValid = (await site.client.allCredentials()).some(({ client_id }) => client_id === this.#founderId);
      if (isValid && factsIn(judge.known).has(FOUNDER_REVOKED))
        throw new Violation("a revoked credential is back", `the founder's, at ${site.name}`);
    }
  }

  #switchOff(): Promise<void> {
    return this.#steps.connect([this.#cluster.hq, this.#random.pick(this.#branches) as Site]);
  }

  /** A colleague who may not change rules swaps the names of hq and a branch, and swaps them back. */
  async #swapNames(): Promise<void> {
    const { hq, running } = this.#cluster;
    const branch = this.#random.pick(running.filter((site) => site !== hq)) as Site;
    const rename = (site: Site, name: string) =>
      this.#run(HOSTS_ONLY, site, `peers update ${site.peerId} --name ${name}`).then(() => this.#cluster.converge());
    const swap = async (first: Site, second: Site) => {
      await rename(hq, "spare");
      await rename(branch, first.name);
      await rename(hq, second.name);
    };
    await swap(hq, branch);
    const swapped = new Map([
      [hq, branch.name],
      [branch, hq.name],
    ]);
    await this.check(swapped.get(this.#opened));
    await swap(branch, hq);
    await this.check();
  }

  async #rotate(): Promise<void> {
    await this.#run(this.#owner, this.#cluster.hq, "credentials rotate --now");
    await this.check();
  }

  /**
   * Headquarters dies, and one branch answers its successor. With the license key, that may be the branch that has been off,
   * while the other branch is slow.
   */
  async #succeed(isByLicense: boolean): Promise<void> {
    const cluster = this.#cluster;
    const { hq } = cluster;
    const { judge, operators } = this.#steps;
    const first = this.#random.pick(this.#branches.filter(({ isRunning }) => isRunning || isByLicense)) as Site;
    const service = cluster.running.length === cluster.sites.length ? `supplier-${this.#deadIds.length}` : undefined;
    if (service !== undefined) {
      const ends = `--source-peer ${hq.peerId} --target-peer ${first.peerId}`;
      await this.#run(CARETAKER, hq, `services create --name ${service} ${ends} --dest-cidr 10.66.0.0/16`);
      await cluster.converge();
    }
    this.#deadIds.push(hq.peerId);
    await cluster.stop([hq]);
    rmSync(hq.stateDir, { recursive: true });
    await this.#steps.connect([first]);
    this.#steps.forget(hq);
    const known = (await first.client.allPeers()).find((peer) => peer.name === hq.name && !isEnded(peer));
    const moving = await subjectsAt(first.client, known?.id as PeerId);
    await hq.start();

    if (isByLicense) {
      operators.delete(this.#owner);
      this.#owner = `current/owner-${this.#deadIds.length}`;
      operators.add(this.#owner);
    }
    const key = isByLicense ? ` --license-key ${LICENSE_KEY} --keep-created --keep-devices` : "";
    const line = `peers replace ${hq.name} --recovery-token-file ${hq.name}/recovery.token${key}`;
    await carryOut(
      cluster,
      this.#steps,
      this.#random,
      `${this.#owner} at the new hq: arctic ${line}`,
      (cutAt) => cluster.runLocally(this.#owner, hq, `${line} --url ${hq.localUrl} --timeout 90`, cutAt),
      service === undefined ? undefined : () => this.#run(CARETAKER, hq, `services delete ${service}`),
    );
    await cluster.waitUntilAnnounced(first, hq);
    judge.moved(moving, CARETAKER);
    if (isByLicense) {
      this.#isFounder = false;
      judge.noteFact(FOUNDER_REVOKED, this.#owner);
    }
    await this.check();
  }

  async #run(operator: string, site: Site, line: string) {
    this.#steps.log.push(`${operator} at ${site.name}: arctic ${line}`);
    const result = await this.#cluster.run(operator, site, line);
    requireSuccess(result);
    return JSON.parse(result.stdout);
  }
}
