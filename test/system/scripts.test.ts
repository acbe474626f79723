import { spawn, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { describe, expect, onTestFinished, test } from "vitest";

const CHECKOUT = join(import.meta.dirname, "../..");

/** The lock of `npm start` and `npm test`, which may run at the same time. */
const exclusive = pathToFileURL(`${import.meta.dirname}/../../scripts/support/exclusive.mjs`).href;

describe("two setups of one checkout at once", () => {
  test("take turns", async () => {
    const first = holder(400);
    const second = holder(400);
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

describe("a script reads its arguments first", () => {
  const { scripts } = JSON.parse(readFileSync(join(CHECKOUT, "package.json"), "utf8")) as {
    scripts: Record<string, string>;
  };
  const commands = Object.values(scripts).filter((command) => command.startsWith("node "));

  /** Node's permission model lets the script read files, but neither write a file nor start a program. */
  function runReadOnly(command: string) {
    const args = ["--permission", "--allow-fs-read=*", ...command.split(" ").slice(1)];
    return spawnSync(process.execPath, args, { cwd: CHECKOUT, encoding: "utf8" });
  }

  test.each([
    ...commands,
    "node scripts/bench.mjs access apply",
    "node scripts/bench.mjs scorecard --record",
    "node scripts/compare.mjs sockets",
    "node scripts/lab.mjs test",
  ])("%s --help", (command) => {
    expect(runReadOnly(`${command} --help`)).toMatchObject({ status: 0, stdout: expect.stringContaining("npm ") });
  });

  test.each([
    // Only vitest knows all flags of the tests.
    ...commands.filter((command) => !/test\.mjs|bench\.mjs/.test(command)).map((command) => `${command} --unknown`),
    "node scripts/bench.mjs hub --unknown",
    "node scripts/bench.mjs hub --sites many",
    "node scripts/chaos.mjs unknown",
    "node scripts/lab.mjs unknown",
    "node scripts/package.mjs --arch unknown",
  ])("%s is refused", (command) => {
    expect(runReadOnly(command)).toMatchObject({ status: 2, stderr: expect.stringMatching(/unknown|many|chaos/) });
  });
});

describe("the selection of tests", () => {
  const evaluate = (expression: string): unknown =>
    JSON.parse(runScript("test-selection", `console.log(JSON.stringify(${expression} ?? null))`).stdout);

  test("does not take the value of an option for a file", () => {
    expect(evaluate('await script.selectedFiles(["-t", "join"])')).toBe(null);
  });

  test.each([
    ["--project=unit", []],
    ["second-implementation", ["python3", "python3-cryptography"]],
  ])("%s needs the packages %j", (argument, packages) => {
    expect(evaluate(`await script.packagesOfFiles(await script.selectedFiles(["${argument}"]))`)).toEqual(packages);
  });
});

test("one line counts the skipped tests for each reason, but not those that a filter left out", () => {
  const path = join(temporaryFolder(), "report.json");
  const reasons = ["no\nbrowser", "not root", undefined, "not root"];
  const assertionResults = reasons.map((missing) => ({ status: "skipped", meta: { missing } }));
  writeFileSync(path, JSON.stringify({ testResults: [{ assertionResults }] }));
  const source = `console.log(script.skippedLine(script.readReport(${JSON.stringify(path)}).skippedByReason))`;
  expect(runScript("test-report", source).stdout).toMatch(
    /^Skipped: 2 tests \(not root\), 1 test \(no browser\)\. To run them.*\n$/,
  );
});

describe("CI", () => {
  /** Runs `.ci/run` with an npm that records its scripts, and fails those that are named. */
  function runCi(stages: string[], failing = "") {
    const folder = temporaryFolder();
    const npm = `#!/bin/sh
      script=$(echo "$*" | sed 's/^run //; s/^--silent //; s/ --silent//')
      echo "$script" >>${folder}/calls
      if [ "$script" = "${failing}" ]; then echo "2 passed, 1 failed"; exit 1; fi
      [ "$script" = "lab -- purge" ] || echo "3 passed, 0 failed"`;
    writeFileSync(join(folder, "npm"), npm, { mode: 0o755 });
    writeFileSync(join(folder, "calls"), "");
    const env = { PATH: `${folder}:${process.env.PATH}` };
    const { status, stdout, stderr } = spawnSync("bash", [".ci/run", ...stages], {
      cwd: CHECKOUT,
      env,
      encoding: "utf8",
    });
    const calls = readFileSync(join(folder, "calls"), "utf8").match(/.+/g) ?? [];
    return { status, calls, lastLine: stdout.trimEnd().split("\n").at(-1), stdout, stderr };
  }

  test("runs no test if a static check fails", () => {
    expect(runCi([], "check")).toMatchObject({ status: 1, calls: ["check"] });
  });

  test.each(["test", "test:system", "installs", "lab -- test"])("runs all stages and fails if %s fails", (script) => {
    const { status, calls, lastLine } = runCi([], script);
    expect(calls.slice(0, 3)).toEqual(["check", "test", "test:system"]);
    expect(calls.slice(3).sort()).toEqual(["installs", "lab -- purge", "lab -- test"]);
    expect([status, lastLine]).toEqual([1, "11 passed, 1 failed"]);
  });

  test("runs the stage release only if it is named, and ends with each stage's time", () => {
    const { calls, stdout } = runCi(["release", "check"]);
    expect(calls).toEqual(["check", "test -- --release"]);
    expect(stdout).toMatch(
      /\n\n── check passed in \d+ s\n── release passed in \d+ s\n── all stages took \d+ s\n3 passed, 0 failed\n$/,
    );
  });

  test("runs one stage alone, and refuses an unknown stage", () => {
    expect(runCi(["system"])).toMatchObject({ status: 0, calls: ["test:system"], lastLine: "3 passed, 0 failed" });
    expect(runCi(["test", "sytem"])).toMatchObject({
      status: 2,
      calls: [],
      stderr: expect.stringContaining('"sytem"'),
    });
  });
});

const isDebian =
  spawnSync("sh", ["-c", "command -v apt-get && command -v deb-systemd-helper && command -v perl"]).status === 0;

describeUnlessMissing(isDebian ? undefined : "not Debian", "the installation of Debian packages", () => {
  test("only lists the missing packages with ARCTIC_NO_INSTALL=1", () => {
    const { stderr } = runScript("debian", 'await script.ensureDebianPackages(["dpkg", "arctic-absent"])');
    expect(stderr).toBe("! ARCTIC_NO_INSTALL is set, so these Debian packages stay missing: arctic-absent\n");
  });

  test("leaves a service disabled, even after an ordinary upgrade", () => {
    const ordinary = "/usr/sbin:/usr/bin:/sbin:/bin";
    expect(enabledAfter([ordinary])).toEqual([
      "rc2.d/S01sample",
      "systemd/system/multi-user.target.wants/sample.service",
    ]);
    expect(enabledAfter([`${CHECKOUT}/scripts/no-services:${ordinary}`, ordinary])).toEqual([]);
  });
});

/** Runs debhelper's commands for a service in an empty root, once for each PATH. Returns the links that enable it. */
function enabledAfter(paths: readonly string[]): string[] {
  const root = temporaryFolder();
  for (const folder of ["lib/systemd/system", "etc/init.d"]) mkdirSync(join(root, folder), { recursive: true });
  writeFileSync(join(root, "lib/systemd/system/sample.service"), "[Install]\nWantedBy=multi-user.target\n");
  const header = "### BEGIN INIT INFO\n# Provides: sample\n# Default-Start: 2\n# Default-Stop: 0\n### END INIT INFO\n";
  writeFileSync(join(root, "etc/init.d/sample"), header, { mode: 0o755 });
  const postinst = `update-rc.d sample defaults
    if deb-systemd-helper --quiet was-enabled sample.service; then deb-systemd-helper enable sample.service; fi`;
  for (const PATH of paths) {
    const env = { PATH, DPKG_ROOT: root, DPKG_MAINTSCRIPT_PACKAGE: "sample" };
    expect(spawnSync("sh", ["-ec", postinst], { env, encoding: "utf8" })).toMatchObject({ status: 0 });
  }
  const files = readdirSync(join(root, "etc"), { recursive: true, encoding: "utf8" });
  return files.filter((path) => /\.wants\/|\/S\d\d/.test(path)).sort();
}

/** Runs `source` with a module of scripts/support imported as `script`. */
function runScript(name: string, source: string): { stdout: string; stderr: string } {
  const program = `import * as script from "./scripts/support/${name}.mjs"; ${source}`;
  const env = { PATH: process.env.PATH, ARCTIC_NO_INSTALL: "1" };
  return spawnSync(process.execPath, ["--input-type=module", "-e", program], { cwd: CHECKOUT, env, encoding: "utf8" });
}

function temporaryFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "arctic-scripts-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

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
