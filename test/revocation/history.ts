/** Generates the steps of a history from its seed, and plays them until the first violation. */

import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { Branches } from "./branches.ts";
import type { Cluster } from "./cluster.ts";
import { Copies } from "./copies.ts";
import { Enrolments } from "./enrolments.ts";
import { Hosts } from "./hosts.ts";
import { Violation } from "./judge.ts";
import { merge } from "./merge.ts";
import { isExpired, SUSPENDED } from "./model.ts";
import { Recovery } from "./recovery.ts";
import { type Choice, Steps } from "./steps.ts";
import { DEVICES, IMPORTED, ITEMS, type Item } from "./subjects.ts";
import { reusedToken } from "./tokens.ts";

export interface Played {
  readonly log: readonly string[];
  /** The kind of each step that was played. */
  readonly kinds: readonly string[];
  readonly violation?: Violation;
}

const STEPS = 14;
const RECOVERY_STEPS = 7;
const NAT_STEPS = 8;
/** The share of histories whose branches move behind NAT, and the share of those that end with a merge. */
const NAT_SHARE = 0.4;
const MERGE_SHARE = 0.5;
/** The share of the other histories that end with a single gateway. */
const LONE_SHARE = 0.25;
/** The share of histories in which hq loses its power while it still has its tokens. Many steps erase them. */
const EARLY_POWER_CUT_SHARE = 0.15;
/** The share of steps after which a person or an operator changes an enrolled device. */
const ENROLMENT_SHARE = 0.3;

export async function playHistory(cluster: Cluster, seed: number): Promise<Played> {
  const random = createRandom(seed);
  const steps = new Steps(cluster, random.fork());
  const kinds: string[] = [];
  const ofPeople = createRandom(seed + 2 ** 20);
  const enrolments = new Enrolments(cluster, steps, ofPeople);
  try {
    await cluster.reset();
    for (const [kind, , play] of chooseSteps(cluster, steps, random)) {
      kinds.push(kind);
      steps.advance();
      await play();
      await checkHosts(cluster);
      // A merge ends the operators' credentials.
      if (kind === "merge" || ofPeople.next() >= ENROLMENT_SHARE) continue;
      const [laterKind, , playLater] = pickByWeight(ofPeople, enrolments.choices);
      kinds.push(laterKind);
      await playLater();
    }
    return { log: steps.log, kinds };
  } catch (error) {
    const violation = error instanceof Violation ? error : new Violation("an error", String((error as Error).stack));
    return { log: steps.log, kinds, violation };
  }
}

/** Checks what no step may take from a host: its name and its tokens. */
async function checkHosts({ running }: Cluster): Promise<void> {
  const reused = reusedToken();
  if (reused !== undefined) throw new Violation("a gateway has lost a refresh token", `it sends ${reused} again`);
  for (const site of running) {
    const { name } = await site.client.getPeer(site.peerId);
    if (name !== site.name) throw new Violation("a host has lost its name", `${site.name} is called "${name}"`);
  }
}

/** Each choice depends on the state after the previous step. A history involves one device and one other subject. */
function* chooseSteps(cluster: Cluster, steps: Steps, random: Random): Generator<Choice> {
  const device = random.pick(DEVICES) as Item;
  const items = [device, random.pick(ITEMS.filter((item) => item !== device)) as Item];
  for (const item of items) yield ["add", 1, () => steps.add(item)];
  const copies = new Copies(cluster, steps, random.fork());
  yield ["export", 1, () => copies.save()];
  yield ["backup", 1, () => steps.backUp()];
  yield ["wait", 1, () => steps.waitAnHour()];
  if (random.next() < EARLY_POWER_CUT_SHARE) yield ["power cut", 1, () => steps.cutPower(cluster.hq)];
  const hosts = new Hosts(cluster, steps, random.fork());
  let stepsOnThisSide = 1;
  for (let count = 0; count < STEPS; count += 1) {
    const isMoving =
      stepsOnThisSide > 0 && random.next() < (cluster.running.length < cluster.sites.length ? 0.4 : 0.25);
    stepsOnThisSide = isMoving ? 0 : stepsOnThisSide + 1;
    const choices = isMoving
      ? partitionChoices(cluster, steps, random)
      : [...items.flatMap((item) => itemChoices(steps, item)), ...clusterChoices(cluster, steps, hosts, copies)];
    yield pickByWeight(random, choices);
  }
  yield ["heal", 1, () => steps.connect(cluster.sites)];
  if (random.next() < NAT_SHARE) return yield* natSteps(cluster, steps, items, random);
  const recovery = new Recovery(cluster, steps, random.fork());
  yield ["revoke leaver", 1, () => recovery.revokeLeaver()];
  for (let count = 0; count < RECOVERY_STEPS; count += 1) {
    yield pickByWeight(random, [
      ...items.flatMap((item) => itemChoices(steps, item)),
      ["revoke stolen", 20, () => recovery.revokeStolen()],
      ["recover by license", 12, () => recovery.recoverByLicense()],
      ["renew license", 4, () => recovery.renewLicense()],
    ]);
  }
  if (random.next() < LONE_SHARE) yield* loneSteps(cluster, steps, hosts, random);
}

function* natSteps(cluster: Cluster, steps: Steps, items: readonly Item[], random: Random): Generator<Choice> {
  const branches = new Branches(cluster, steps, random.fork());
  yield ["move behind NAT", 1, () => branches.begin()];
  const endsWithMerge = random.next() < MERGE_SHARE;
  // A merge goes by the hosts' ages. After many steps, a successor has nearly always made headquarters the youngest.
  const length = endsWithMerge ? Math.floor(random.next() * NAT_STEPS) : NAT_STEPS;
  for (let count = 0; count < length; count += 1) {
    const restore: Choice = ["restore", steps.hasBackup ? 3 : 0, () => steps.restore()];
    const ofItems = itemChoices(steps, random.pick(items) as Item);
    yield pickByWeight(random, [...ofItems, restore, ...branches.choices]);
  }
  yield ["heal", 1, () => branches.heal()];
  if (endsWithMerge) yield ["merge", 1, () => merge(cluster, steps, random).then(() => branches.check())];
}

/** The cluster shrinks to one gateway, which is then restored twice. */
function* loneSteps({ hq }: Cluster, steps: Steps, hosts: Hosts, random: Random): Generator<Choice> {
  const items = ITEMS.filter(({ gateway = hq.name }) => gateway === hq.name);
  yield ["shrink", 1, () => hosts.shrink()];
  for (let round = 0; round < 2; round += 1) {
    for (const item of items) yield pickByWeight(random, itemChoices(steps, item));
    yield ["restore the only gateway", 1, () => hosts.restoreOnlyGateway()];
    if (random.next() < 0.5) yield ["backup", 1, () => steps.backUp()];
  }
}

function pickByWeight(random: Random, choices: readonly Choice[]): Choice {
  return random.pick(choices.flatMap((choice) => Array<Choice>(choice[1]).fill(choice))) as Choice;
}

function itemChoices(steps: Steps, item: Item): Choice[] {
  const present = steps.judge.state.get(item.subject);
  const hasFormerKey = [...steps.judge.known].some(({ subject, value }) => subject === item.subject && value?.key);
  const ifDevice = (weight: number): number => (DEVICES.includes(item) ? weight : 0);
  if (present === undefined)
    return [
      ["add", 5, () => steps.add(item)],
      ["import", item === IMPORTED ? 12 : 0, () => steps.importFile()],
      ["reinstate", hasFormerKey ? 4 : 0, () => steps.reinstate(item)],
    ];
  return [
    ["edit", 7, () => steps.edit(item, present)],
    ["delete", 6, () => steps.delete(item)],
    ["re-key", ifDevice(6), () => steps.rekey(item, present)],
    ["failing re-key", ifDevice(1), () => steps.rekeyIntoMissingFolder(item)],
    present.expiresAt === SUSPENDED
      ? ["resume", 3, () => steps.resume(item, present)]
      : ["suspend", ifDevice(7), () => steps.suspend(item, present)],
    ["set expiry", ifDevice(4), () => steps.setExpiry(item, present)],
  ];
}

function clusterChoices({ clock }: Cluster, steps: Steps, hosts: Hosts, copies: Copies): Choice[] {
  const expiring = [...steps.judge.state.values()].filter(({ expiresAt }) => expiresAt !== undefined);
  return [
    ["export", 2, () => copies.save()],
    ["apply", 7, () => copies.applyOldFile()],
    ["inventory", 6, () => copies.writeInventory()],
    ["rollback", 8, () => copies.rollBack()],
    ["reuse a name", 1, () => copies.reuseName()],
    ["backup", 1, () => steps.backUp()],
    ["restore", steps.hasBackup ? 2 : 0, () => steps.restore()],
    ["replace", 3, () => hosts.replace()],
    ["power cut", 2, () => steps.cutPower()],
    ["wait", 2, () => steps.waitAnHour()],
    ["skew", 4, () => steps.skewClock()],
    ["expire", expiring.some((value) => !isExpired(value, clock.now())) ? 15 : 0, () => steps.waitAnHour()],
  ];
}

function partitionChoices({ sites, running }: Cluster, steps: Steps, random: Random): Choice[] {
  const lone = random.pick(sites);
  const isOnLoneSide = random.next() < 0.5;
  const side = sites.filter((site) => (site === lone) === isOnLoneSide);
  const otherSide = sites.filter((site) => !running.includes(site));
  const partition: Choice = ["partition", 1, () => steps.connect(side)];
  if (otherSide.length === 0) return [partition];
  return [partition, ["other side", 4, () => steps.connect(otherSide)], ["heal", 2, () => steps.connect(sites)]];
}
