import { spawnSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { fetchCertificate } from "@arctic/client";
import { CATALOG } from "@arctic/controlplane";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { startChild } from "@arctic/testkit/hosts/world.ts";
import { afterAll, expect, it } from "vitest";
import { parse } from "yaml";
import { alertRules } from "./alerts.ts";
import { grafanaDashboard } from "./monitoring.ts";

const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const textOf = (name: string) => readFileSync(pathOf(name), "utf8");

it("the generated files are up to date", () => {
  expect(textOf("alerts.yaml")).toBe(alertRules());
  expect(JSON.parse(textOf("grafana.json"))).toEqual(grafanaDashboard());
});

it("no alert shows an id", () => {
  const { groups } = parse(textOf("alerts.yaml")) as { groups: { rules: { annotations: { summary: string } }[] }[] };
  const summaries = groups.flatMap(({ rules }) => rules.map(({ annotations }) => annotations.summary));
  expect(summaries.length).toBeGreaterThan(10);
  expect(summaries.filter((summary) => /labels\.\w+_id/.test(summary))).toEqual([]);
});

const folder = mkdtempSync(join(tmpdir(), "arctic-monitoring-"));
afterAll(() => rmSync(folder, { recursive: true }));

/** The test setup only unpacks Debian's package, because installing it would add a server to the machine. */
const UNPACKED = pathOf("../../var/debian/prometheus/usr/bin/");
const isThere = (path: string) => spawnSync(path, ["--version"]).error === undefined;
const bin = isThere("promtool") && isThere("prometheus") ? "" : UNPACKED;
const promtool = (...args: string[]) => spawnSync(`${bin}promtool`, args, { encoding: "utf8" });
const missing = isThere(`${bin}promtool`) ? undefined : "there is no promtool: install Debian's package prometheus";

describeUnlessMissing(missing, "promtool", () => {
  it("accepts the alert rules", () => {
    const { status, stdout, stderr } = promtool("check", "rules", pathOf("alerts.yaml"));
    expect([status, stderr]).toEqual([0, ""]);
    expect(stdout).toMatch(/SUCCESS: \d+ rules found/);
  });

  it("fires one alert that names the subject for each problem, however many agents report it", () => {
    const problems = Object.entries(CATALOG).filter(([, { severity }]) => severity !== "note");
    const input_series = problems.flatMap(([code, { severity }]) =>
      ["a", "b"].map((instance) => ({
        series: `arctic_problems{instance="${instance}",code="${code}",severity="${severity}",subject_type="peer",subject="north"}`,
        values: "1x70",
      })),
    );
    const promql_expr_test = [
      {
        expr: 'count by (code, subject) (ALERTS{alertstate="firing",code!=""})',
        eval_time: "65m",
        // Each site that is cut off reports only itself.
        exp_samples: problems.map(([code]) =>
          code === "site_cut_off"
            ? { labels: `{code="${code}"}`, value: 2 }
            : { labels: `{code="${code}",subject="north"}`, value: 1 },
        ),
      },
    ];
    const alert_rule_test = [
      {
        eval_time: "65m",
        alertname: "ArcticUplinkDown",
        exp_alerts: [
          {
            exp_labels: { code: "uplink_down", severity: "warning", subject: "north", subject_type: "peer" },
            exp_annotations: { summary: "An uplink of north does not work: arctic status" },
          },
        ],
      },
    ];
    const tests = [{ interval: "1m", input_series, promql_expr_test, alert_rule_test }];
    writeFileSync(join(folder, "test.json"), JSON.stringify({ rule_files: [pathOf("alerts.yaml")], tests }));
    const { status, stderr } = promtool("test", "rules", join(folder, "test.json"));
    expect([status, stderr]).toEqual([0, ""]);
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

describeUnlessMissing(missing, "a real Prometheus", () => {
  // Prometheus caches a token for an hour. Start it after the host has died, so that it has to request new tokens.
  it.concurrent.for([0, 1, 2])("alerts if host %i is dead, and still scrapes the others", async (index, { expect }) => {
    const cluster = await startLoopbackCluster(3);
    try {
      const config = await configure(cluster);
      const dead = cluster.at(index).agent;
      await dead.agent.stop();
      const flags = [
        `--config.file=${config}`,
        `--storage.tsdb.path=${config}.data`,
        "--web.listen-address=127.0.0.1:0",
      ];
      const prometheus = startChild(`${bin}prometheus`, flags);
      try {
        const [address] = /127\S+\d/.exec(await prometheus.waitFor(/Listening on.*127\.0\.0\.1:\d+/)) ?? [];
        const instances = async (query: string): Promise<string[]> => {
          const reply = await fetch(`http://${address}/api/v1/query?${new URLSearchParams({ query })}`);
          const { data } = (await reply.json()) as { data: { result: { metric: { instance: string } }[] } };
          return data.result.map(({ metric }) => metric.instance);
        };
        const firing = 'ALERTS{alertname="ArcticScrapeFails",alertstate="firing"}';
        await expect.poll(() => instances(firing), { interval: 500 }).toEqual([dead.address()]);
        await expect.poll(() => instances("arctic_storage_ok"), { interval: 500 }).toHaveLength(2);
      } finally {
        await prometheus.end("SIGKILL");
      }
    } finally {
      await cluster.remove();
    }
  });
});

/** Sets the example up as its README says, with shorter times. Returns the path of the configuration. */
async function configure({ members, at, settle }: TestCluster): Promise<string> {
  const place = mkdtempSync(join(folder, "config-"));
  const write = (name: string, text: string) => writeFileSync(join(place, name), text);
  const { client_id, client_secret } = await at(0).client.createCredential({ scopes: ["peers.read"] });
  await settle();
  const certificates = await Promise.all(members.map(({ agent }) => fetchCertificate(agent.address(), 60_000)));
  write("ca.pem", certificates.map(({ pem }) => pem).join(""));
  write("arctic.secret", client_secret);
  write("alerts.yaml", textOf("alerts.yaml").replace(/for: \w+/g, "for: 1s"));
  write(
    "prometheus.yaml",
    textOf("prometheus.yaml")
      .replace("cli_…", client_id)
      .replaceAll("15s", "1s")
      .replace(/203\.0\.113\.(\d):8080/g, (_, number) => at(Number(number) - 1).agent.address()),
  );
  return join(place, "prometheus.yaml");
}
