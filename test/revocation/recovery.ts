/** The steps that take a cluster back after a theft. They run while all sites are connected. */
import { writeFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import type { Random } from "@arctic/testkit/base/random.ts";
import type { Result } from "./cli.ts";
import { type Cluster, LEAVER, LICENSE_KEY, OPERATORS } from "./cluster.ts";
import { Violation } from "./judge.ts";
import type { Site } from "./site.ts";
import { requireSuccess, type SafePoint, type Steps } from "./steps.ts";

export class Recovery {
  readonly #cluster: Cluster;
  readonly #steps: Steps;
  readonly #random: Random;
  /** The credentials that must stay revoked, by name or id. */
  readonly #revoked = new Set<string>();
  /** The configuration of the highest operator: the founder, or the license's operator. */
  #owner = "founder";
  #licenses = 0;

  constructor(cluster: Cluster, steps: Steps, random: Random) {
    this.#cluster = cluster;
    this.#steps = steps;
    this.#random = random;
  }

  /** The operator who invited the leaver revokes her. No later recovery may bring her back. */
  async revokeLeaver(): Promise<void> {
    await this.#run(OPERATORS[0], `credentials delete ${LEAVER}`);
    this.#revoked.add(LEAVER);
    await this.#cluster.converge();
  }

  /** Revokes an operator from a safe point on. The operator may have been revoked before, from another time. */
  async revokeStolen(): Promise<void> {
    const name = this.#random.pick(OPERATORS) as string;
    const safe = await this.#safePoint();
    const result = await this.#revoke(name, `credentials delete ${name} --decisions-until ${safe.at}`);
    this.#revoked.add(name);
    await this.#checkUndone(name, safe, result);
  }

  /** Replaces the highest operator with a new license, and undoes that operator's decisions from a safe point on. */
  async recoverByLicense(): Promise<void> {
    const safe = await this.#safePoint();
    const lost = this.#owner;
    const { credentials } = JSON.parse((await this.#run(lost, "credentials list")).stdout);
    const { client_id } = credentials.find(({ is_current }: { is_current: boolean }) => is_current);
    this.#owner = this.#cluster.copyConfig(lost, `owner-${this.#licenses}`);
    const { operator_key } = JSON.parse((await this.#runLocally("license operator-key")).stdout);
    const flags = ` --operator-key ${operator_key} --end ${client_id} --decisions-until ${safe.at}`;
    const result = await this.#renew(flags, client_id);
    this.#revoked.add(client_id);
    this.#steps.operators.add(this.#owner);
    await this.#checkUndone(lost, safe, result);
  }

  /** An ordinary renewal must change nothing. */
  async renewLicense(): Promise<void> {
    await this.#steps.waitAnHour();
    await this.#renew("");
    await this.#steps.judge.checkUnchanged(this.#site());
    await this.#steps.judge.checkSites();
    await this.#checkRevoked();
  }

  /** Picks a past safe point. An hour passes first, so that no skewed clock dates a write after the recovery. */
  async #safePoint(): Promise<SafePoint> {
    const safe = this.#random.pick(this.#steps.safePoints) as SafePoint;
    await this.#steps.waitAnHour();
    return safe;
  }

  /**
   * Runs a command that revokes a credential, first without a decision about what the credential has made. The command must
   * then leave nothing behind, or refuse and change nothing.
   */
  async #revoke(nameOrId: string, line: string): Promise<Result> {
    const site = this.#site();
    const credentials = () => site.client.allCredentials({ include_revoked: "true" });
    const before = await credentials();
    const id = before.find(({ name, client_id }) => name === nameOrId || client_id === nameOrId)?.client_id;
    this.#steps.log.push(`${this.#owner} at ${site.name}: arctic ${line}`);
    const result = await this.#cluster.run(this.#owner, site, line);
    const after = await credentials();
    if (result.error === "USAGE") {
      if (!isDeepStrictEqual(after, before)) throw new Violation("a failed command has made a change", line);
      await this.#steps.judge.checkUnchanged(site);
      return this.#run(this.#owner, `${line} --keep-created --keep-devices --restore-access`);
    }
    requireSuccess(result);
    const [left] = [
      ...after.filter(({ created_by, revoked_at }) => created_by === id && revoked_at === undefined),
      ...(await site.client.allDevices()).filter(({ added_by, key_set_by }) => added_by === id || key_set_by === id),
    ];
    if (left !== undefined) throw new Violation("a revoked operator keeps access", left.name ?? "a credential");
    return result;
  }

  /** @param ended the credential that the flags revoke */
  async #renew(flags: string, ended?: string): Promise<Result> {
    const { hq, sites } = this.#cluster;
    this.#licenses += 1;
    const path = `license-${this.#licenses}.json`;
    writeFileSync("license.json", JSON.stringify((await hq.client.getLicense()).license));
    await this.#runLocally(
      `license renew --key ${LICENSE_KEY} --license license.json --expires never --out ${path}${flags}`,
    );
    const update = `license update ${path}`;
    const result = await (ended === undefined ? this.#run(this.#owner, update) : this.#revoke(ended, update));
    const hashes = (): Promise<string[]> =>
      Promise.all(sites.map(async ({ client }) => (await client.getLicense()).hash));
    if (!(await this.#cluster.waitUntil(async () => new Set(await hashes()).size === 1)))
      throw new Violation("the license does not spread", path);
    return result;
  }

  async #checkUndone(operator: string, { step }: SafePoint, { stderr }: Result): Promise<void> {
    this.#steps.operators.delete(operator);
    if (this.#steps.operators.size === 0) this.#steps.operators.add(this.#owner);
    await this.#steps.judge.checkUndone(operator, step, stderr);
    await this.#checkRevoked();
  }

  async #checkRevoked(): Promise<void> {
    for (const { name, client } of this.#cluster.sites) {
      const valid = (await client.allCredentials()).flatMap((one) => [one.client_id, one.name ?? ""]);
      const back = valid.find((one) => this.#revoked.has(one));
      if (back !== undefined) throw new Violation("a revoked credential is back", `${back} at ${name}`);
    }
  }

  async #run(operator: string, line: string): Promise<Result> {
    const site = this.#site();
    this.#steps.log.push(`${operator} at ${site.name}: arctic ${line}`);
    const result = await this.#cluster.run(operator, site, line);
    requireSuccess(result);
    return result;
  }

  async #runLocally(line: string): Promise<Result> {
    this.#steps.log.push(`${this.#owner}: arctic ${line}`);
    const result = await this.#cluster.runLocally(this.#owner, this.#site(), line);
    requireSuccess(result);
    return result;
  }

  #site(): Site {
    return this.#random.pick(this.#cluster.sites) as Site;
  }
}
