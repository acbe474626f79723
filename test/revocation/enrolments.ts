/** The steps that change enrolled devices: people act on a gateway's page, and an operator locks devices out. */
import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { request } from "node:https";
import { isEnded } from "@arctic/controlplane";
import type { Random } from "@arctic/testkit/base/random.ts";
import { Sessions } from "../../packages/agent/src/sign-in/page/sessions.ts";
import { enrolledNameOf } from "../../packages/core/src/internal.ts";
import { CARETAKER, type Cluster } from "./cluster.ts";
import { Violation } from "./judge.ts";
import type { Subject } from "./model.ts";
import { type Enrolled, factsIn, RESET } from "./people.ts";
import type { Site } from "./site.ts";
import { type Choice, requireSuccess, type Steps } from "./steps.ts";

const TOKEN_LENGTH = 43;
const MOST_LABELS = 3;
const RETRY_MS = 10_000;

// A provider would refuse sign-ins on virtual time, so a cookie with a person's id is that person's session.
Sessions.prototype.find = (id) =>
  id === undefined
    ? undefined
    : { id, personId: id.replaceAll("_", ""), csrfToken: id, endsAtMs: Number.POSITIVE_INFINITY };

export class Enrolments {
  readonly #cluster: Cluster;
  readonly #steps: Steps;
  readonly #random: Random;
  #serial = 0;

  constructor(cluster: Cluster, steps: Steps, random: Random) {
    this.#cluster = cluster;
    this.#steps = steps;
    this.#random = random;
  }

  get choices(): Choice[] {
    const named = ({ person, label }: Enrolled) => enrolledNameOf(person.id, label);
    return [
      ["page: add", 4, () => this.#onPage("add")],
      ["page: new key", 6, () => this.#onPage("new key")],
      ["page: delete", 3, () => this.#onPage("delete")],
      ["block", 1, () => this.#lockOut(({ person }) => [`people block ${person.id}`, `person ${person.name}`])],
      ["delete enrolled", 2, () => this.#lockOut((one) => [`devices delete ${named(one)}`, `key ${one.key}`])],
      ["suspend enrolled", 3, () => this.#lockOut((one) => [`devices suspend ${named(one)}`, `suspension ${one.key}`])],
      ["reset sign-in", this.#cluster.people.wasReset ? 0 : 1, () => this.#reset()],
    ];
  }

  async #onPage(action: "add" | "new key" | "delete"): Promise<void> {
    const { people, running } = this.#cluster;
    const { known } = this.#steps.judge;
    const left = people.devicesLeft(known).filter(({ site }) => running.some(({ name }) => name === site));
    const suspended = action === "delete" ? left.filter((one) => people.isSuspended(one, known)) : [];
    const device = this.#random.pick(suspended.length > 0 ? suspended : left);
    const site = running.find(({ name }) => name === device?.site);
    if (device === undefined || site === undefined) return;
    if (action === "add" && people.labelCountOf(device.person.id) >= MOST_LABELS) return;
    // The page of a restored gateway stays closed until a member has answered.
    const portOf = async () => (await site.client.getSignInGateway()).port;
    if (running.length > 1) await this.#cluster.waitUntil(async () => (await portOf()) !== undefined);
    const port = await portOf();
    if (port === undefined) return;

    const label = action === "add" ? "tablet" : device.label;
    const key = action === "delete" ? undefined : newKey();
    const path = { add: "", "new key": `/${label}/file`, delete: `/${label}` }[action];
    this.#steps.log.push(
      `${device.person.name} on the page of ${site.name}: ${action} ${label} ${key?.slice(0, 8) ?? ""}`,
    );
    const ask = () => askPage(port, device.person.id, `/api/devices${path}`, key && { label, public_key: key });
    let answer = await ask();
    // A gateway that has just started asks the person to try again in a minute.
    if (answer.text.includes("gateway_unavailable")) {
      this.#cluster.clock.pass(RETRY_MS);
      answer = await ask();
    }
    if (action === "new key" && people.isSuspended(device, known)) {
      if (!answer.text.includes("device_suspended")) throw new Violation("a suspended device gets a file", answer.text);
      return this.#steps.judge.checkSites();
    }
    if (answer.status >= 400) throw new Violation("the page refuses a change", answer.text);
    this.#serial += 1;
    const fact: Subject = `enrolment ${this.#serial}`;
    people.note({ ...device, label, key, fact, isAfterReset: factsIn(known).has(RESET) });
    await this.#steps.judge.checkFact(fact, "");
    if (action === "delete" && people.isSuspended(device, known)) await this.#addAgain(site, port, device);
  }

  /** A person who has deleted a suspended device cannot add it again, and the refusal leaves no trace. */
  async #addAgain({ client }: Site, port: number, { person, label }: Enrolled): Promise<void> {
    this.#steps.log.push(`  and adds ${label} again`);
    const latest = async () => (await client.getHistory({ enrolled: "true", limit: 1 })).changes[0];
    const before = await latest();
    const answer = await askPage(port, person.id, "/api/devices", { label, public_key: newKey() });
    // A gateway forgets a person who has no device and no lease.
    if (!/device_suspended|signed_out/.test(answer.text))
      throw new Violation("a suspended device gets a file", answer.text);
    const after = await latest();
    if (after?.id !== before?.id) throw new Violation("a refusal is in the history", after?.summary ?? "");
  }

  async #lockOut(commandOf: (device: Enrolled) => [line: string, fact: Subject]): Promise<void> {
    const { people, running } = this.#cluster;
    const { known } = this.#steps.judge;
    const site = this.#random.pick(running) as Site;
    // Devices end with a gateway that is revoked and not replaced.
    const members = (await site.client.allPeers()).filter((peer) => !isEnded(peer)).map(({ name }) => name);
    const left = people
      .devicesLeft(known)
      .filter((one) => members.includes(one.site) && !people.isSuspended(one, known));
    const device = this.#random.pick(left);
    if (device === undefined) return;
    const [line, fact] = commandOf(device);
    await this.#run(site, line);
    await this.#steps.judge.checkFact(fact, CARETAKER);
  }

  /** Ends the sign-in, and signs the same terms again. */
  async #reset(): Promise<void> {
    const site = this.#random.pick(this.#cluster.running) as Site;
    this.#cluster.people.wasReset = true;
    // Behind a skewed clock, earlier changes would count as later, and the rollback would undo them too.
    await this.#steps.waitAnHour();
    await this.#run(site, "sign-in delete");
    const { changes } = await site.client.getHistory({ limit: 10 });
    await this.#run(site, `rollback ${changes.find(({ type }) => type === "delegation")?.id}`);
    await this.#steps.judge.checkFact(RESET, CARETAKER);
  }

  async #run(site: Site, line: string): Promise<void> {
    this.#steps.log.push(`${CARETAKER} at ${site.name}: arctic ${line}`);
    requireSuccess(await this.#cluster.run(CARETAKER, site, line));
  }
}

function newKey(): string | undefined {
  return generateKeyPairSync("x25519").publicKey.export({ format: "jwk" }).x;
}

/** Posts the body, or deletes without a body. */
async function askPage(port: number, person: string, path: string, body: object | "" | undefined) {
  const token = person.padEnd(TOKEN_LENGTH, "_");
  const headers = {
    cookie: `__Host-arctic-person=${token}`,
    "x-csrf-token": token,
    "content-type": "application/json",
  };
  const method = body ? "POST" : "DELETE";
  const asking = request({ host: "127.0.0.1", port, path, method, headers, agent: false, rejectUnauthorized: false });
  asking.end(body ? JSON.stringify(body) : undefined);
  const [response] = (await once(asking, "response")) as [IncomingMessage];
  return { status: response.statusCode ?? 500, text: Buffer.concat(await response.toArray()).toString() };
}
