import { spawn } from "node:child_process";
import { pathToFileURL } from "node:url";
import { describe, expect, test } from "vitest";

/** The lock of `npm start` and `npm test`, which may run at the same time. */
const exclusive = pathToFileURL(`${import.meta.dirname}/../../scripts/support/exclusive.mjs`).href;

describe("two setups of one checkout at once", () => {
  test("take turns", async () => {
    const [first, second] = [holder(400), holder(400)];
    const [one, other] = (await Promise.all([first.ended, second.ended])).sort((a, b) => a.from - b.from);
    expect(other?.from).toBeGreaterThanOrEqual(one?.to ?? Number.POSITIVE_INFINITY);
  });

  test("the second continues after the first was killed", async () => {
    const first = holder(60_000);
    await first.holds;
    const second = holder(0);
    first.child.kill("SIGKILL");
    expect((await second.ended).to).toBeGreaterThan(0);
  });
});

/**
 * Starts a process that holds the setup's lock for `holdMs`. `ended` resolves with the times at which it got and
 * released the lock.
 */
function holder(holdMs: number) {
  const source = `
    import { exclusively } from ${JSON.stringify(exclusive)};
    await exclusively(async () => {
      const from = Date.now();
      console.log("holds");
      await new Promise((resolve) => setTimeout(resolve, ${holdMs}));
      console.log(JSON.stringify({ from, to: Date.now() }));
    });`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", source], { stdio: ["ignore", "pipe", "ignore"] });
  let logged = "";
  const holds = new Promise<void>((resolve) =>
    child.stdout.on("data", (part) => {
      logged += String(part);
      if (logged.includes("holds")) resolve();
    }),
  );
  const ended = new Promise<{ from: number; to: number }>((resolve) =>
    child.on("close", () =>
      resolve(JSON.parse(logged.split("\n")[1] || '{"from":0,"to":0}') as { from: number; to: number }),
    ),
  );
  return { child, holds, ended };
}
