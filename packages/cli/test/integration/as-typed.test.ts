import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { personWith, runArctic } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

let directory = "";
let agents: RunningAgent[] = [];
const at = (name: string) => join(directory, name);
const environment = () => ({ ARCTIC_CONFIG: at("config.yaml") });
const { ok, json } = personWith(environment);

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "arctic-as-typed-"));
  await ok("license", "keygen", "--out", at("root.key"), "--roots", at("roots.json"));
  const limits = ["--max-nodes", "5", "--max-services", "1 000", "--expires", "365 days"];
  await ok("license", "issue", "--key", at("root.key"), ...limits, "--out", at("license.json"));
  agents = await Promise.all(["london", "sydney"].map((name) => startAgent(at(name), at("roots.json"))));
});
afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.stop()));
  rmSync(directory, { recursive: true, force: true });
});

/** Saves a compose file as Windows PowerShell does. The internal peer is listed first, so it creates the cluster. */
function saveCompose(routes: number): string {
  const text = `\ufeffversion: v1
license: ./license.json
peers:
  - { name: london, address: "${agents[0]?.address}", api_access: internal }
  - { name: sydney, address: "${agents[1]?.address}", description: rack 4, relay: yes, dashboard: no }
services:
  - name: back
    source_peer: london
    target_peer: sydney
    transport_type: kcp
    routes: [${Array.from({ length: routes }, (_, at) => `{ dest_cidr: 10.80.${at}.0/24 }`).join(", ")}]
`;
  writeFileSync(at("cluster.yaml"), `\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le");
  return at("cluster.yaml");
}

test("a file with an internal peer and kcp applies, and so does the largest service that is valid", async () => {
  const first = await runArctic(["compose", "apply", saveCompose(1), "--save-config", "--strict"], environment());
  expect(first).toMatchObject({ code: 0, stderr: expect.stringContaining("own transport") });
  await ok("compose", "diff", saveCompose(1));

  const tooLarge = await runArctic(["compose", "validate", saveCompose(256)], environment());
  expect(tooLarge.code).toBe(3);
  const fitting = Number(/(\d+) of its 256 routes fit/.exec(tooLarge.stderr)?.[1]);
  expect((await runArctic(["compose", "validate", saveCompose(fitting + 1)], environment())).code).toBe(3);
  await ok("service", "delete", "back", "--yes");
  await ok("compose", "apply", saveCompose(fitting), "--undo", "all");
  expect((await json("service", "get", "BACK")).routes).toHaveLength(fitting);

  await ok("compose", "export", "--file", at("export.yaml"));
  expect(readFileSync(at("export.yaml"), "utf8")).toMatch(
    /api_access: internal.*description: rack 4.*dashboard: false\s+relay: true/s,
  );
  await ok("compose", "diff", at("export.yaml"));
});

test("flags take values as files do", async () => {
  const flags = ["--target-peer", "London", "--dest-cidr", "10.9.0.9", "--bandwidth-limit", "1G", "--transport", "KCP"];
  const created = await runArctic(["service", "create", ...flags, "-j"], environment());
  expect(JSON.parse(created.stdout)).toMatchObject({
    bandwidth_limit_mbps: 1000,
    routes: [{ dest_cidr: "10.9.0.9/32" }],
  });
  const refused = await runArctic(["service", "update", "to-london", "--bandwidth-limit", "1.000", "-o", "JSON"]);
  expect(JSON.parse(refused.stderr).error).toBe("--bandwidth-limit 1.000 can mean 1 or 1000: write one of them.");
});

test("a second service of a name gets a warning, and the name then picks neither", async () => {
  const create = ["service", "create", "--target-peer", "london", "--dest-cidr", "10.9.1.0/24", "--name", "to-london"];
  expect(await runArctic(create, environment())).toMatchObject({
    code: 0,
    stderr: expect.stringContaining("also named"),
  });
  expect((await runArctic(["service", "get", "to-london"], environment())).stderr).toContain("2 services are named");
});

test("the parent link of an interface is set, exported and removed, by flags and by the file", async () => {
  const flags = ["--target-peer", "london", "--name", "own", "--requires-interface", "--interface-parent"];
  expect((await runArctic(["service", "create", ...flags, "eth0; drop"], environment())).code).toBe(2);
  for (const { id } of (await json("service", "list")).services) await ok("service", "delete", id, "--yes");
  expect(await json("service", "create", ...flags, "eth0.10")).toMatchObject({ interface_parent: "eth0.10" });
  await ok("compose", "export", "--file", at("parent.yaml"));
  expect(await json("service", "update", "own", "--interface-parent", "")).not.toHaveProperty("interface_parent");
  await ok("compose", "apply", at("parent.yaml"), "--undo", "all");
  expect(await json("service", "get", "own")).toMatchObject({ interface_parent: "eth0.10" });
  writeFileSync(at("parent.yaml"), readFileSync(at("parent.yaml"), "utf8").replace("parent: eth0.10", ""));
  await ok("compose", "apply", at("parent.yaml"));
  expect(await json("service", "get", "own")).not.toHaveProperty("interface_parent");
});
