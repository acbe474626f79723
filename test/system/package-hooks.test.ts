import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { hooks, script } from "../../packaging/scripts.ts";

const ROUTE = "only the default route leads to 10.1.0.0/24: ip route add 10.1.0.0/24 via GATEWAY";
const FIREWALL = "the firewall drops this service's traffic";

describe("the package's upgrade", () => {
  test("names the route and the firewall rule that the data plane's check asks for", () => {
    const { status, stderr } = upgrade(`echo "${ROUTE}"; echo "${FIREWALL}"; exit 1`);
    expect(stderr).toBe(`arctic: ${ROUTE}\narctic: ${FIREWALL}\n`);
    expect(status).toBe(0);
  });

  test.each([
    ["finds nothing", "echo nothing on this host blocks its services"],
    ["has no plan to check", "echo no plan was ever applied on this host: start arctic-agent; exit 1"],
    ["crashes", "echo broken >&2; exit 70"],
  ])("succeeds silently if the check %s", (_, check) => {
    expect(upgrade(check)).toMatchObject({ status: 0, stdout: "", stderr: "" });
  });

  test("goes on if the check and its child hang and ignore SIGTERM", () => {
    const { status, stderr } = upgrade("trap '' TERM; sleep 100; exit 1", 1);
    expect(stderr).toContain("arctic-dataplane check did not finish");
    expect(status).toBe(0);
  });
});

describe("the backup before an upgrade", () => {
  test.each([
    ["replaces the earlier backup", 'echo new >"$6"', "", 0, "new\n"],
    ["stops the upgrade if it fails, and keeps the earlier backup", "false", "", 1, "old\n"],
    ["may fail if the administrator says so", "false", "1", 0, "old\n"],
  ])("%s", (_, agent, without, status, content) => {
    const folder = mkdtempSync(join(tmpdir(), "arctic-hooks-"));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const file = join(folder, "backup");
    writeFileSync(file, "old\n");
    const doubles = `version_below() { :; }\nbackup_from() { echo ${file}; }\nrunuser() { ${agent}; }`;
    const env = { PATH: process.env.PATH, ARCTIC_UPGRADE_WITHOUT_BACKUP: without };
    expect(spawnSync("sh", ["-c", `${hooks}\nset -e\n${doubles}\nback_up`], { env }).status).toBe(status);
    expect(readFileSync(file, "utf8")).toBe(content);
  });
});

describe("the package's installation", () => {
  const preinst = (...args: string[]) => {
    const withoutBackup = script("preinst").replace(hooks, () => `${hooks}\nback_up() { :; }`);
    return spawnSync("sh", ["-c", withoutBackup, "preinst", ...args], { encoding: "utf8" });
  };

  test.each([
    ["upgrade", "0.8.0"],
    ["upgrade", "0.1.0"],
    ["install", "0.6.0"],
  ])("continues with a notice in an %s over %s", (action, version) => {
    const { status, stderr } = preinst(action, version, "0.10.0");
    expect(stderr).toContain(`this host has ${version}`);
    expect(stderr).toContain("upgrade to 0.9 first");
    expect(status).toBe(0);
  });

  test.each([[["install"]], [["upgrade", "0.9.0", "0.10.0"]], [["upgrade", "0.10.0", "0.11.0"]]])(
    "is silent with the arguments %j",
    (args) => {
      expect(preinst(...args)).toMatchObject({ status: 0, stderr: "" });
    },
  );
});

/** Runs the last step of an upgrade under `set -e`, as the package does. `check` stands in for `arctic-dataplane`. */
function upgrade(check: string, limitSeconds = 60) {
  const folder = mkdtempSync(join(tmpdir(), "arctic-hooks-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  writeFileSync(join(folder, "arctic-dataplane"), `#!/bin/sh\n${check}\n`, { mode: 0o755 });
  writeFileSync(join(folder, "systemctl"), "#!/bin/sh\n", { mode: 0o755 });
  const steps = `${hooks}\nset -e\nsystemd_runs() { true; }\ncheck_limit_seconds=${limitSeconds}\nstart_again`;
  const env = { PATH: `${folder}:${process.env.PATH}` };
  return spawnSync("sh", ["-c", steps], { env, encoding: "utf8", timeout: 80_000 });
}
