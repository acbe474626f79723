/** Runs a procedure as people do: it may be interrupted, and it may be run once too often. */
import type { Random } from "@arctic/testkit/base/random.ts";
import { INTERRUPTED, type Result } from "./cli.ts";
import type { Cluster } from "./cluster.ts";
import { Violation } from "./judge.ts";
import { requireSuccess, type Steps } from "./steps.ts";

/** About as many messages as a procedure prints. */
const MESSAGES = 8;

/**
 * @param run runs the command. With `cutAt`, the command ends when it prints the message with that number.
 * @param close removes something that the procedure has made. A repetition then always follows, and must not bring it back.
 */
export async function carryOut(
  cluster: Cluster,
  { log }: Steps,
  random: Random,
  text: string,
  run: (cutAt?: number) => Promise<Result>,
  close?: () => Promise<unknown>,
): Promise<void> {
  const cutAt = random.next() < 0.5 ? 1 + Math.floor(random.next() * MESSAGES) : undefined;
  const isRepeated = random.next() < 0.5;
  log.push(text);
  let result = await run(cutAt);
  if (result.error === INTERRUPTED) {
    log.push(`  interrupted at message ${cutAt}, and run again`);
    result = await run();
  }
  requireSuccess(result);
  await cluster.converge();
  if (!isRepeated && close === undefined) return;

  await close?.();
  await cluster.converge();
  log.push("  run once more");
  const changes = async () => (await cluster.hq.client.getHistory({ limit: 1000 })).changes.map((one) => one.summary);
  const before = await changes();
  requireSuccess(await run());
  await cluster.converge();
  const after = await changes();
  if (after.length !== before.length)
    throw new Violation("a repeated procedure makes a change", after.slice(0, after.length - before.length).join("; "));
}
