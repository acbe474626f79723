/** Measures joins and calls with many shared values. */
import { type ChildProcess, fork } from "node:child_process";
import { createSecret } from "@arctic/host";
import { type Row, row } from "../support/report.ts";

interface CallTimes {
  readonly listMs: number;
  readonly sharedMs: number;
  readonly recordsMs: number;
  readonly putMs: number;
}

function answerOf<T>(child: ChildProcess): Promise<T> {
  return new Promise((resolve, reject) => {
    child.once("message", (answer) => resolve(answer as T));
    child.once("exit", () => reject(new Error("a process of the benchmark has ended early")));
  });
}

async function measure(length: number, checkout?: string): Promise<CallTimes & { readonly joinMs: number }> {
  const settings = { checkout, length, secret: createSecret() };
  const start = (more: object) =>
    fork(new URL("shared.mjs", import.meta.url), [JSON.stringify({ ...settings, ...more })]);
  const holder = start({});
  const newcomer = start({ seeds: await answerOf(holder) });
  try {
    const joinMs = await answerOf<number>(newcomer).finally(() => newcomer.kill("SIGKILL"));
    holder.send("time the calls");
    return { joinMs, ...(await answerOf<CallTimes>(holder)) };
  } finally {
    holder.kill("SIGKILL");
  }
}

export async function sharedRows(release: string | undefined): Promise<Row[]> {
  const [small, middle, large] = [await measure(1_000), await measure(10_000), await measure(100_000)];
  const [oldMiddle, oldLarge] = [await measure(10_000, release), await measure(100_000, release)];
  return [
    row("CPU time of a join, 100,000 shared values", "ms", large.joinMs, "the last release", oldLarge.joinMs, {
      atMost: 0.33,
      limit: 1.2,
    }),
    row("`list()` of 10,000 after a render", "ms", middle.listMs, "the last release", oldMiddle.listMs, {
      atMost: 0.1,
    }),
    row("reading 10,000 shared values", "ms", middle.sharedMs, "records", middle.recordsMs, { atMost: 2 }),
    row("a put with a subscriber, 100,000 values", "ms", large.putMs, "at 1,000", small.putMs, { atMost: 2, limit: 7 }),
  ];
}
