import { setTimeout as sleep } from "node:timers/promises";
import type { PlanService } from "@arctic/dataplane";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { createRandom } from "@arctic/testkit/base/random.ts";
import { type Pair, startPair } from "@arctic/testkit/dataplanes/pair.ts";
import { onLan, PEER_A, PEER_B, planOf, planPeer, routed } from "@arctic/testkit/dataplanes/plans.ts";
import { startLeakProbe } from "@arctic/testkit/traffic/leak-probe.ts";
import type { ChaosOptions } from "./options.ts";

/** Longer than an idle machine takes to start or to apply a plan, so that some kills hit an idle process. */
const LONGEST_MS = 700;

/**
 * Kills the data plane of host a at random moments while a client sends requests. Without the data plane's rules, host
 * a would route them unencrypted. Returns one line for each finding, with the number of the kill.
 */
export async function killDataplane(
  { kills, seed }: ChaosOptions,
  progress: (text: string) => void,
): Promise<string[]> {
  const { next } = createRandom(seed);
  const pair = await startPair(["--log-level", "debug"]);
  const findings: string[] = [];
  await withCleanup(pair.destroy, async () => {
    await pair.apply(PLANS[0]?.map(entryOf) ?? [], [routed("exit"), { ...onLan("exit"), fully_transparent: false }]);
    await pair.active("a");
    const probe = await startLeakProbe(pair.world);
    await pair.client("a").apply(planOf(PEER_A, [], []));
    const bare = await pair.world.kernelStateOf("a");
    for (let kill = 1; kill <= kills; kill += 1) {
      const found = await oneKill(pair, bare, next);
      const leaked = await probe.leaked();
      if (leaked > 0) found.push(`${leaked} packets of the client reached the server in the clear`);
      findings.push(...found.map((text) => `kill ${kill} of the data plane: ${text}`));
      progress(`\r${kill} of ${kills} kills of the data plane, ${findings.length} findings `);
    }
    progress("\n");
    if ((await probe.tried()) < kills) findings.push("the client sent less than one request for each kill");
  });
  return findings;
}

interface Entry {
  readonly kind: "routed" | "lan";
  readonly mbps: number;
}

/** The plans that a run applies at random. A run begins with the first plan, which carries traffic. */
const PLANS: readonly (readonly Entry[])[] = [
  [
    { kind: "routed", mbps: 0 },
    { kind: "lan", mbps: 0 },
  ],
  [{ kind: "routed", mbps: 20 }],
  [{ kind: "lan", mbps: 10 }],
  [{ kind: "routed", mbps: 0 }],
];
const entryOf = ({ kind, mbps }: Entry): PlanService => ({
  ...(kind === "routed" ? routed("entry") : { ...onLan("entry"), fully_transparent: false }),
  bandwidth_limit_mbps: mbps,
});

async function oneKill(pair: Pair, bare: string, random: () => number): Promise<string[]> {
  const wanted = (PLANS[Math.floor(random() * PLANS.length)] ?? []).map(entryOf);
  const isStartKilled = random() < 0.5;
  const peer = planPeer(PEER_B, "b", ["10.71.2.2"], await pair.client("b").identity());
  const plan = planOf(PEER_A, [peer], wanted);
  const applied = pair
    .client("a")
    .apply(plan)
    .then(
      () => true,
      () => false,
    );
  if (isStartKilled) await applied;
  else await sleep(random() * LONGEST_MS);
  await pair.process("a").end("SIGKILL");
  if (isStartKilled) await pair.startAndKill("a", random() * LONGEST_MS);
  await sleep(random() * 100);
  await pair.restart("a");
  return [...(await missingIn(pair, plan)), ...(await leftIn(pair, bare))];
}

/**
 * Applies the plan twice. Reports what the kernel lacks after the first apply, and every change that the
 * second apply makes.
 */
async function missingIn(pair: Pair, plan: Parameters<ReturnType<Pair["client"]>["apply"]>[0]): Promise<string[]> {
  const { services } = await pair.client("a").apply(plan);
  const lacking = services.filter(({ reason = "" }) => /kernel lacks|not the one that was written/.test(reason));
  const before = changesIn(pair);
  await pair.client("a").apply(plan);
  const repeated = changesIn(pair).slice(before.length);
  return [
    ...lacking.map(({ service_id, reason }) => `${service_id} lacks something after the start: ${reason}`),
    ...(repeated.length === 0 ? [] : [`the same plan changed the kernel again: ${repeated.join("; ")}`]),
  ];
}

const changesIn = (pair: Pair): string[] =>
  pair
    .process("a")
    .output()
    .split("\n")
    .filter((line) => /kernel_(changed|refused)/.test(line));

/** Applies an empty plan, and reports how the kernel differs from its state before the first kill. */
async function leftIn(pair: Pair, bare: string): Promise<string[]> {
  await pair.client("a").apply(planOf(PEER_A, [], []));
  const left = await pair.world.kernelStateOf("a");
  if (left === bare) return [];
  const known = new Set(bare.split("\n"));
  const more = left.split("\n").filter((line) => !known.has(line));
  return [`left over: ${more.join("; ") || "something is missing that was there before"}`];
}
