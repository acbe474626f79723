import { describe, expect, test } from "vitest";
import { createRunner, type Runner, runOrThrow } from "../../src/base/linux/runner.ts";
import { createMemoryRunner } from "../support/memory-runner.ts";

const twins: [string, () => Runner][] = [
  ["the real runner", () => createRunner(5_000)],
  ["the memory runner", memoryTwin],
];

describe.each(twins)("%s", (_name, create) => {
  test("gives a program its input and returns what it wrote", async () => {
    expect(await create().run(["cat"], "one\ntwo\n")).toEqual({ code: 0, stdout: "one\ntwo\n", stderr: "" });
  });

  test("passes arguments unchanged, without a shell", async () => {
    expect((await create().run(["echo", "$HOME; `id`", "a b"])).stdout).toBe("$HOME; `id` a b\n");
  });

  test("reports a failing program by its code and does not throw", async () => {
    expect((await create().run(["false"])).code).toBe(1);
  });

  test("reports a missing program as 127", async () => {
    expect((await create().run(["arctic-no-such-program"])).code).toBe(127);
    expect((await create().run([])).code).toBe(127);
  });

  test("a program that ignores its input succeeds", async () => {
    expect((await create().run(["true"], "x".repeat(1_000_000))).code).toBe(0);
  });

  test("runOrThrow names the program that failed", async () => {
    await expect(runOrThrow(create(), ["false"])).rejects.toThrow("false failed with code 1");
  });
});

test("the real runner ends a program after the time limit", async () => {
  const result = await createRunner(100).run(["sleep", "60"]);
  expect(result).toMatchObject({ code: 124, stderr: "ended after 100 ms" });
});

test("the memory runner records what was run", async () => {
  const runner = createMemoryRunner(() => ({}));
  await runner.run(["nft", "-f", "-"], "table");
  expect(runner.recorded).toEqual([{ argv: ["nft", "-f", "-"], stdin: "table" }]);
});

function memoryTwin(): Runner {
  return createMemoryRunner(([program, ...args], stdin) => {
    if (program === "cat") return { stdout: stdin };
    if (program === "echo") return { stdout: `${args.join(" ")}\n` };
    if (program === "true") return {};
    return program === "false" ? { code: 1 } : undefined;
  });
}
