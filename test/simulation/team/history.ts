/** One seeded history of a team: writes mixed with faults, then a quiet period, then a comparison with the model. */
import type { Collection, TeamMethods, TeamOptions } from "@arctic/team";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import * as z from "zod";
import { Model, type Value, type Write } from "./model.ts";
import { type Computer, type Library, Process, World } from "./world.ts";

export const FAULTS = ["offline", "kill", "clock", "disk", "restore", "clone", "version", "remove", "mutate"] as const;
export type Fault = (typeof FAULTS)[number];

export interface Outcome {
  /** Each entry begins with the kind of violation and a colon. */
  readonly violations: readonly string[];
  readonly faults: readonly Fault[];
  readonly trace: readonly string[];
}

const first = z.object({ text: z.string() });
const second = first.extend({ extra: z.string().optional() });
const third = first.extend({ extra: z.string() });
/** All devices edit one card, but each changes only the field that is named after it. */
const cards = z.record(z.string(), z.string());
const MAX_NOTES = 2;
/** The world lets a device pack its deletions from two on. */
const MOST_DELETION_RECORDS = 3;
/** Versions of the application. The second version accepts the writes of every version. */
const VERSIONS = [
  {
    cards,
    jobs: first,
    notes: { schema: first.strict(), maxItems: MAX_NOTES },
    presence: { schema: first, expires: true },
  },
  {
    cards,
    jobs: first,
    notes: { schema: second, maxBytes: 20_000 },
    presence: { schema: second, expires: true },
    tags: { schema: second, maxBytes: 20_000 },
  },
  {
    cards,
    jobs: first,
    notes: { schema: third, maxBytes: 20_000 },
    presence: { schema: third },
    tags: { schema: third, maxBytes: 20_000 },
  },
] as const;
const ITEMS = ["notes a", "notes b", "notes c", "presence a", "tags a"];
const HOUR_MS = 3_600_000;
const INVITE_LASTS_MS = 7 * 24 * HOUR_MS;
const CLOCK_OFFSETS_MS = [0, 0, 3, -3, 1_000, -1_000, 8_760, -87_600].map((hours) => hours * HOUR_MS);
const STEPS = 40;
/** A device that already has a connection dials the other devices only twice a minute. */
const CONVERGES_WITHIN_MS = 600_000;

type Card = Record<string, string>;
type Team = TeamMethods & Partial<Record<string, Collection<Value, Value>>> & { cards: Collection<Card, Card> };

interface Host extends Computer {
  readonly listens: boolean;
  version: number;
  process: Process;
  team: Team;
  /** `made` holds the acknowledged writes on this disk, and `unshared` holds the writes that the keeper may lack. */
  made: Write[];
  unshared: Write[];
  copy?: { readonly disk: ReadonlyMap<string, string>; readonly made: readonly Write[] };
}

export function runHistory(library: Library, seed: number, faults: readonly Fault[]): Promise<Outcome> {
  return new History(library, createRandom(seed)).run(faults);
}

class History {
  readonly #library: Library;
  readonly #random: Random;
  readonly #world: World;
  readonly #model = new Model();
  readonly #hosts: Host[] = [];
  readonly #trace: string[] = [];
  readonly #violations: string[] = [];
  /** Whether the removal of a device was acknowledged. */
  readonly #isSureByRemoved = new Map<string, boolean>();
  /** An admin whose disk is never replaced, and who is never removed. */
  #keeper!: Host;
  #unusedInvite = "";

  constructor(library: Library, random: Random) {
    this.#library = library;
    this.#random = random;
    this.#world = new World(library, random.fork());
  }

  async run(allowed: readonly Fault[]): Promise<Outcome> {
    // Use a subset of the faults: histories with few kinds of faults reach states that other faults would destroy.
    const chosen = allowed.filter(() => this.#random.next() < 0.6);
    const faults: Fault[] = [];
    try {
      await this.#found(chosen.includes("version"));
      for (let step = 0; step < STEPS; step += 1) {
        const host = this.#pick(this.#hosts);
        const draw = this.#random.next();
        const fault = this.#random.pick(chosen);
        if (draw < 0.1) await this.#editCard(host);
        else if (draw < 0.45) await this.#write(host);
        else if (draw < 0.48) await this.#finishJobs(host);
        else if (draw < 0.55) await this.#share(host);
        else if (fault !== undefined && (await this.#strike(fault, host))) faults.push(fault);
        await this.#world.pass(this.#pick([1, 1, 30, 300, 300, 3_000, 12_000]));
      }
      await this.#finish();
      await this.#syncWithFarClock();
      await this.#tryOldInvite();
    } catch (error) {
      this.#violations.push(`failed: ${error instanceof Error ? error.message : error}`);
    }
    return { violations: this.#violations, faults, trace: this.#trace };
  }

  async #found(hasVersions: boolean): Promise<void> {
    const version = () => (hasVersions ? this.#pick([0, 1, 2]) : 1);
    const anna = await this.#add("anna", version(), true);
    const inviteBy = ({ process, team }: Host, as: "admin" | "member") =>
      this.#world.call(process, () => team.invite({ as }));
    this.#keeper = await this.#add("ben", version(), true, await inviteBy(anna, "admin"));
    await this.#add("carl", version(), false, await inviteBy(anna, "member"));
    await this.#add("dora", version(), false, await inviteBy(this.#keeper, "member"));
    this.#unusedInvite = await inviteBy(this.#keeper, "member");
    await this.#world.call(this.#keeper.process, () => this.#keeper.team.cards.put("card", {}));
    await this.#world.pass(3_000);
    for (const host of this.#hosts) host.copy = { disk: new Map(host.disk), made: [] };
  }

  async #add(name: string, version: number, listens: boolean, invite?: string, disk = new Map()): Promise<Host> {
    const host = { name, version, listens, disk, clockOffsetMs: 0, isDiskFull: false, made: [], unshared: [] };
    this.#hosts.push(await this.#open(host, invite));
    return this.#hosts.at(-1) as Host;
  }

  async #open(host: Omit<Host, "process" | "team">, invite?: string): Promise<Host> {
    const process = new Process(host);
    const options = {
      store: host.name,
      collections: VERSIONS[host.version] ?? {},
      onWarning: () => undefined,
      ...(host.listens ? { listen: true } : {}),
      ...(invite === undefined ? {} : { invite }),
    } satisfies TeamOptions<Record<never, never>, true>;
    const platform = this.#world.platformOf(process);
    const team = await this.#world.call(process, () => this.#library.openTeamOn(platform, options));
    return Object.assign(host, { process, team: team as Team });
  }

  async #write(host: Host): Promise<void> {
    const item = this.#pick(ITEMS);
    const { collection, id } = placeOf(host, item);
    if (collection === undefined) return;
    const shown = this.#model.writeOf(collection.get(id));
    const text = `${host.name} ${this.#trace.length}`;
    const extra = host.version === 0 ? shown?.value?.extra : text.padEnd(this.#pick([0, 0, 0, 9_000]));
    const isDeletion = shown !== undefined && this.#random.next() < 0.3;
    const { device } = host.team;
    const write = this.#model.add(
      { item, value: isDeletion ? undefined : { text, extra }, device, isClockRight: host.clockOffsetMs === 0 },
      [...host.made, ...(shown === undefined ? [] : [shown])],
    );
    const value = host.version === 0 ? { text } : { text, extra };
    const change = () => (isDeletion ? collection.delete(id) : collection.put(id, value));
    const hasRoom = collection.list().length + collection.invalid().length < MAX_NOTES;
    const what = `${isDeletion ? "deletes" : `puts "${text}" in`} ${item} over ${shown?.value?.text}`;
    const code = await this.#attempt(host, write, what, change);
    if (code === "record_quota" && hasRoom) this.#violations.push(`full: ${host.name} cannot write ${item}`);
  }

  async #editCard(host: Host): Promise<void> {
    const { cards, device } = host.team;
    const text = `${host.name} ${this.#trace.length}`;
    const shown = this.#model.writeOf(fieldOf(host, device));
    const write = this.#model.add(
      { item: `card ${device}`, value: { text }, device, isClockRight: host.clockOffsetMs === 0 },
      [...host.made, ...(shown === undefined ? [] : [shown])],
    );
    await this.#attempt(host, write, `signs the card "${text}"`, () =>
      cards.put("card", { ...cards.get("card"), [device]: text }),
    );
  }

  /** Adds items and deletes them at once. */
  async #finishJobs(host: Host): Promise<void> {
    const { jobs } = host.team;
    const ids = Array.from({ length: 2 * MOST_DELETION_RECORDS }, (_, at) => `${this.#trace.length} ${at}`);
    const finish = () => Promise.all(ids.flatMap((id) => [jobs?.put(id, { text: id }), jobs?.delete(id)]));
    this.#log(host, "finishes jobs", await this.#world.call(host.process, finish).then(() => undefined, String));
  }

  /** Resolves to the code of the refusal, if there is one. */
  async #attempt(host: Host, write: Write, what: string, change: () => Promise<void>): Promise<string | undefined> {
    const refusal = await this.#world.call(host.process, change).then(
      () => undefined,
      (error) => error,
    );
    this.#log(host, what, refusal && String(refusal));
    if (refusal !== undefined) return refusal.code;
    write.mustSurvive = !this.#isSureByRemoved.has(write.device);
    host.made.push(write);
    if (host !== this.#keeper) host.unshared.push(write);
    return undefined;
  }

  /** Waits until the keeper has a host's writes on its disk, if that is possible now. */
  async #share(host: Host): Promise<void> {
    const keeper = this.#keeper;
    const isLinked = () => host.team.members().some(({ id, isConnected }) => id === keeper.team.me && isConnected);
    if (!isLinked() || keeper.isDiskFull) return;
    const isSynced = await this.#world.call(host.process, () => host.team.synced(3_000)).catch(() => false);
    await this.#world.pass(20);
    if (!isSynced || !isLinked()) return;
    host.unshared = [];
    this.#log(host, "has synced with ben");
  }

  /** Injects a fault. Returns false if the fault does not apply to this host. */
  async #strike(fault: Fault, host: Host): Promise<boolean> {
    const isEven = this.#random.next() < 0.5;
    if (host === this.#keeper && (fault === "restore" || fault === "remove" || fault === "clone")) return false;
    switch (fault) {
      case "offline":
        await this.#setOnline(host, isEven);
        break;
      case "kill":
        await this.#restart(host, true);
        break;
      case "clock": {
        const offsetMs = this.#pick(CLOCK_OFFSETS_MS);
        for (const one of this.#random.next() < 0.2 ? this.#hosts : [host]) {
          one.clockOffsetMs = offsetMs;
          this.#log(one, `has its clock off by ${offsetMs / HOUR_MS} h`);
        }
        break;
      }
      case "disk":
        host.isDiskFull = !host.isDiskFull && isEven;
        this.#log(host, host.isDiskFull ? "has a full disk" : "has room");
        break;
      case "restore":
        return this.#copyOrRestore(host, isEven);
      case "clone":
        return this.#clone(host);
      case "version":
        host.version = this.#pick([0, 1, 2]);
        await this.#restart(host, false);
        break;
      case "remove":
        return this.#remove(host);
      case "mutate": {
        const { collection, id } = placeOf(host, this.#pick(ITEMS));
        return Reflect.set(collection?.get(id) ?? {}, "text", "never put");
      }
    }
    return true;
  }

  async #setOnline(host: Host, isOnline: boolean): Promise<void> {
    const refusal = await this.#world.call(host.process, () => host.team.setOnline(isOnline)).catch(String);
    this.#log(host, isOnline ? "goes online" : "goes offline", refusal ?? undefined);
  }

  async #restart(host: Host, isKilled: boolean): Promise<void> {
    if (!isKilled) await this.#world.call(host.process, () => host.team.close());
    this.#world.kill(host.process);
    await this.#open(host);
    this.#log(host, `starts version ${host.version + 1} after ${isKilled ? "kill -9" : "closing"}`);
  }

  async #copyOrRestore(host: Host, isCopy: boolean): Promise<boolean> {
    if (isCopy || host.copy === undefined) {
      host.copy = { disk: new Map(host.disk), made: [...host.made] };
      this.#log(host, "is copied");
      return false;
    }
    for (const write of host.unshared.splice(0)) write.mustSurvive = false;
    Object.assign(host, { disk: new Map(host.copy.disk), made: [...host.copy.made] });
    this.#log(host, "is restored");
    await this.#restart(host, true);
    // A restored device often writes before it has reconnected to the other devices.
    if (this.#random.next() < 0.5) await this.#write(host);
    return true;
  }

  async #clone(host: Host): Promise<boolean> {
    if (this.#hosts.length > 4) return false;
    const clone = await this.#add(`${host.name}-clone`, host.version, false, undefined, new Map(host.disk));
    clone.made = [...host.made];
    this.#log(clone, "starts");
    return true;
  }

  async #remove(host: Host): Promise<boolean> {
    // The keeper may remove the founder and the keeper's own invitee, but not carl.
    if (this.#isSureByRemoved.size > 0 || host.name.startsWith("carl")) return false;
    const { process, team } = this.#keeper;
    const { device } = host.team;
    const refusal = await this.#world.call(process, () => team.remove(device)).then(() => undefined, String);
    this.#log(host, "is removed", refusal);
    if (refusal?.includes("only members that you invited")) this.#violations.push(`irreplaceable: ${host.name} stays`);
    this.#isSureByRemoved.set(device, refusal === undefined);
    for (const one of this.#hosts)
      if (one.team.device === device) for (const write of one.unshared) write.mustSurvive = false;
    return true;
  }

  /**
   * Repairs clocks, disks and connections without a restart. A newcomer must then receive the state that all other
   * devices show.
   */
  async #finish(): Promise<void> {
    for (const host of this.#hosts) Object.assign(host, { clockOffsetMs: 0, isDiskFull: false });
    await this.#world.pass(6_000);
    for (const host of this.#hosts) await this.#setOnline(host, true);
    const { process, team } = this.#keeper;
    const newcomer = await this.#add("emil", 1, false, await this.#world.call(process, () => team.invite()));
    for (const { process, team, name } of this.#staying())
      await this.#world.call(process, () => team.presence?.put(name, { text: "works again", extra: "" }));
    let complaints: string[] = [];
    // The state must be correct twice in a row, because a late message could still change it.
    let times = 0;
    for (let waitedMs = 0; times < 2 && waitedMs < CONVERGES_WITHIN_MS; waitedMs += 10_000) {
      await this.#world.pass(10_000);
      complaints = this.#compareWith(newcomer);
      times = complaints.length === 0 ? times + 1 : 0;
    }
    this.#violations.push(...complaints);
  }

  /** A device joins the keeper alone, with a clock by which the records of one of them have expired. */
  async #syncWithFarClock(): Promise<void> {
    const keeper = this.#keeper;
    for (const host of this.#hosts) if (host !== keeper) await this.#setOnline(host, false);
    const invite = await this.#world.call(keeper.process, () => keeper.team.invite());
    const computer = {
      name: "gina",
      clockOffsetMs: this.#pick([-1_000, 1_000]) * HOUR_MS,
      disk: new Map(),
      isDiskFull: false,
    };
    const { process, team } = await this.#open(
      { ...computer, version: 1, listens: false, made: [], unshared: [] },
      invite,
    );
    await this.#world.call(process, () => team.presence?.put("far", { text: "far", extra: "" }));
    await this.#world.call(process, () => team.notes?.put("far", { text: "far", extra: "" }));
    if (!(await this.#world.call(process, () => team.synced())))
      this.#violations.push("stuck: synced() is false with a wrong clock");
    else if (keeper.team.notes?.get("far") === undefined)
      this.#violations.push("unsent: synced() is true with a wrong clock, but the keeper lacks the write");
  }

  async #tryOldInvite(): Promise<void> {
    for (const host of this.#hosts) host.clockOffsetMs = INVITE_LASTS_MS;
    const late = await this.#add("fred", 1, false, this.#unusedInvite).catch(() => undefined);
    if (late !== undefined) this.#violations.push("admitted: an invite works after seven days");
  }

  #compareWith(newcomer: Host): string[] {
    const removed = new Set(this.#isSureByRemoved.keys());
    const staying = this.#staying();
    const complaints = ITEMS.flatMap((item) => {
      const [name = "", id = ""] = item.split(" ");
      const value = newcomer.team[name]?.get(id);
      const differing = staying.filter(({ team, version }) => {
        const expected = [first, second, third][version]?.safeParse(value).data;
        return team[name] !== undefined && JSON.stringify(team[name].get(id)) !== JSON.stringify(expected);
      });
      return [
        ...differing.map(
          (host) => `differs: ${host.name} has ${host.team[name]?.get(id)?.text} in ${item}, not ${value?.text}`,
        ),
        this.#model.complaintOf(item, value, name === "presence", removed) ?? [],
      ].flat();
    });
    for (const device of new Set(this.#hosts.map(({ team }) => team.device))) {
      const field = fieldOf(newcomer, device);
      complaints.push(...[this.#model.complaintOf(`card ${device}`, field, false, removed) ?? []].flat());
      if (staying.some((host) => fieldOf(host, device)?.text !== field?.text)) complaints.push("differs: the card");
    }
    for (const host of staying) {
      const records = [...host.team.core.node.registry.all()];
      const kept = records.filter(({ kind, owner }) => owner === host.team.device && kind === "app.jobs!");
      if (kept.length > MOST_DELETION_RECORDS)
        complaints.push(`kept: ${host.name} has ${kept.length} records of deleted jobs`);
      if (host.team.jobs?.list().length) complaints.push(`revived: ${host.name} has a finished job`);
      if (newcomer.team.presence?.get(host.name) === undefined) complaints.push(`lost: the last write of ${host.name}`);
      const listed = host.team.members().flatMap(({ devices }) => devices.map(({ id }) => id));
      if (listed.some((id) => this.#isSureByRemoved.get(id))) complaints.push(`readmitted: ${host.name} lists it`);
      if (staying.some(({ team }) => !listed.includes(team.device))) complaints.push(`member lost: at ${host.name}`);
    }
    return complaints;
  }

  #staying(): Host[] {
    return this.#hosts.filter(({ team }) => !this.#isSureByRemoved.has(team.device));
  }

  #pick<T>(items: readonly T[]): T {
    return this.#random.pick(items) as T;
  }

  #log({ name }: Host, what: string, refusal?: string): void {
    this.#trace.push(`${this.#world.elapsedMs} ms: ${name} ${what}${refusal === undefined ? "" : ` (${refusal})`}`);
  }
}

function fieldOf({ team }: Host, device: string): Value | undefined {
  const text = team.cards.get("card")?.[device];
  return text === undefined ? undefined : { text };
}

function placeOf({ team }: Host, item: string): { collection: Collection<Value, Value> | undefined; id: string } {
  const [name = "", id = ""] = item.split(" ");
  return { collection: team[name], id };
}
