import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, expect, it } from "vitest";
import { describeUnlessMissing } from "../../test/support/needs.ts";
import { alertRules, grafanaDashboard } from "./monitoring.ts";

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const textOf = (name: string) => readFileSync(pathOf(name), "utf8");

it("the files match the table of metrics", () => {
  expect(textOf("alerts.yaml")).toBe(alertRules());
  expect(JSON.parse(textOf("grafana.json"))).toEqual(grafanaDashboard());
});

const folder = mkdtempSync(join(tmpdir(), "arctic-monitoring-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** Debian's package would also start a server, so it is only unpacked. */
function unpackedPromtool(): string {
  const unpack = "apt-get download prometheus && dpkg-deb --extract prometheus_*.deb .";
  spawnSync("sh", ["-c", unpack], { cwd: folder });
  return join(folder, "usr/bin/promtool");
}
const isThere = (path: string) => spawnSync(path, ["--version"]).error === undefined;
const path = isThere("promtool") ? "promtool" : unpackedPromtool();
const promtool = (...args: string[]) => spawnSync(path, args, { encoding: "utf8" });
const missing = isThere(path) ? undefined : "there is no promtool: install Debian's package prometheus";

describeUnlessMissing(missing, "promtool", () => {
  it("accepts the alert rules", () => {
    const { status, stdout, stderr } = promtool("check", "rules", pathOf("alerts.yaml"));
    expect([status, stderr]).toEqual([0, ""]);
    expect(stdout).toMatch(/SUCCESS: \d+ rules found/);
  });

  it("accepts the expressions of the dashboard", () => {
    const { panels } = grafanaDashboard() as { panels: { targets?: { expr: string }[] }[] };
    const expressions = panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
    expect(expressions.length).toBeGreaterThan(8);
    const groups = [{ name: "panels", rules: expressions.map((expr, index) => ({ record: `panel:${index}`, expr })) }];
    writeFileSync(join(folder, "rules.json"), JSON.stringify({ groups }));
    const { status, stderr } = promtool("check", "rules", join(folder, "rules.json"));
    expect([status, stderr]).toEqual([0, ""]);
  });
});
