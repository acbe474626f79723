import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { applyLayout, type RunningAgent, startAgent } from "@arctic/testkit/cli/agents.ts";
import { personWith, runArctic } from "@arctic/testkit/cli/arctic.ts";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

let directory = "";
let agents: RunningAgent[] = [];
const at = (name: string) => join(directory, name);
const { arctic, ok, json } = personWith(() => ({ ARCTIC_CONFIG: at("config.yaml") }));

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "arctic-cluster-"));
  await ok("license", "keygen", "--out", at("root.key"), "--roots", at("roots.json"));
  const limits = ["--max-nodes", "5", "--max-services", "10", "--expires", "365d"];
  await ok("license", "issue", "--key", at("root.key"), ...limits, "--out", at("license.json"));
  const starting = ["alpha", "beta", "gamma"].map((name) => startAgent(at(name), at("roots.json")));
  const started = await Promise.allSettled(starting);
  agents = started.flatMap((result) => (result.status === "fulfilled" ? [result.value] : []));
  const failed = started.find((result) => result.status === "rejected");
  if (failed !== undefined) throw failed.reason;
  writeFileSync(at("cluster.yaml"), composeText());
});
afterAll(async () => {
  await Promise.all(agents.map((agent) => agent.stop()));
  rmSync(directory, { recursive: true, force: true });
});

function composeText(): string {
  const [alpha, beta, gamma] = agents.map((agent) => agent.address);
  return `version: v1
license: license.json
peers:
  - {name: alpha, address: ${alpha}}
  - {name: beta, address: ${beta}}
  - {name: gamma, address: ${gamma}}
services:
  - name: lan
    source_peer: alpha
    target_peer: gamma
    routes: [{dest_cidr: 10.71.3.0/24}]
  - name: web
    source_peer: beta
    target_peer: alpha
    fully_transparent: true
    interface: {enabled: true, ipv4: 10.71.1.50/24}
`;
}

const types = (applied: { done: { type: string }[] }) => applied.done.map((step) => step.type);

describe("three real agents on loopback", () => {
  test("nothing is bootstrapped if the secret cannot be saved", async () => {
    const { code, stderr } = await arctic("compose", "apply", "-f", at("cluster.yaml"));
    expect(code).toBe(2);
    expect(stderr).toContain("Nothing was changed");
    expect((await arctic("compose", "diff", "-f", at("cluster.yaml"))).code).toBe(2);
    expect((await arctic("cluster", "identity", "--url", `https://${agents[0]?.address}`)).code).toBe(1);
  });

  test("a file with one host creates a cluster, and its secret is saved privately", async () => {
    // An interrupted apply of the whole file can leave the same state.
    writeFileSync(at("one.yaml"), composeText().split("  - {name: beta")[0] ?? "");
    const applied = await json("compose", "apply", "-f", at("one.yaml"), "--credentials-file", at("credentials.json"));
    expect(types(applied)).toEqual(["bootstrap"]);
    expect(statSync(at("credentials.json")).mode & 0o777).toBe(0o600);
    expect(JSON.parse(readFileSync(at("credentials.json"), "utf8")).current_cluster).toBe(applied.cluster_id);
  });

  test("apply continues from there", async () => {
    const flags = ["-f", at("cluster.yaml"), "--credentials-file", at("credentials.json"), "--save-config"];
    const applied = await json("compose", "apply", ...flags);
    expect(types(applied)).toEqual(["bootstrap", "bootstrap", "add", "add", "create_service", "create_service"]);
    expect(applied.failed).toEqual([]);
    const { clusters } = JSON.parse(readFileSync(at("credentials.json"), "utf8"));
    expect(Object.keys(clusters)).toEqual([applied.cluster_id]);
    expect(clusters[applied.cluster_id].peers).toHaveLength(3);
  });

  test("a second apply changes nothing", async () => {
    agents = await applyLayout(agents, json);
    expect(await json("compose", "apply", "-f", at("cluster.yaml"))).toMatchObject({
      changed: false,
      done: [],
      failed: [],
    });
    expect((await arctic("compose", "diff", "-f", at("cluster.yaml"), "--prune")).code).toBe(0);
  });

  test("an exported file matches the cluster", async () => {
    writeFileSync(at("exported.yaml"), await ok("compose", "export"));
    expect((await arctic("compose", "diff", "-f", at("exported.yaml"), "--prune")).code).toBe(0);
    await ok("compose", "fmt", "-f", at("exported.yaml"), "--check");
  });

  test("every peer gives the same answer, directly and relayed", async () => {
    const names = async (...flags: string[]) =>
      (await json("services", "list", ...flags)).services.map((service: { name: string }) => service.name).sort();
    const config = JSON.parse(readFileSync(at("credentials.json"), "utf8"));
    expect(Object.keys(config.clusters)).toHaveLength(1);
    for (const { address } of agents) expect(await names("--url", `https://${address}`)).toEqual(["lan", "web"]);
    expect(await names("--peer", "gamma")).toEqual(["lan", "web"]);
    const { peers } = await json("peers", "list", "--peer", "gamma");
    expect(peers.find((peer: { is_local: boolean }) => peer.is_local).name).toBe("gamma");
  });

  test("services and routes are created, changed and deleted by name", async () => {
    await ok("services", "create", "--source-peer", "gamma", "--target-peer", "beta", "--name", "extra");
    await ok("routes", "add", "--service", "extra", "--dest-cidr", "10.80.0.0/16", "--priority", "4");
    await ok("routes", "update", "--service", "extra", "--route", "1", "--source-cidr", "10.1.0.0/16");
    expect(await json("routes", "list", "--service", "extra")).toEqual({
      routes: [{ route_id: 1, priority: 4, source_cidr: "10.1.0.0/16", dest_cidr: "10.80.0.0/16" }],
    });
    expect(await json("services", "update", "extra", "--bandwidth-limit", "20")).toMatchObject({
      bandwidth_limit_mbps: 20,
    });
    await ok("routes", "delete", "--service", "extra", "--route", "1", "--yes");
    const refused = await arctic("services", "delete", "extra");
    expect([refused.code, refused.stdout]).toEqual([2, ""]);
  });

  test("--prune deletes services that are not in the file, after a confirmation", async () => {
    await ok("compose", "apply", "-f", at("cluster.yaml"), "--no-prune");
    expect((await arctic("compose", "apply", "-f", at("cluster.yaml"), "--prune")).code).toBe(2);
    expect((await json("services", "list")).services).toHaveLength(3);
    await ok("compose", "apply", "-f", at("cluster.yaml"), "--prune", "--yes");
    expect((await json("services", "list")).services).toHaveLength(2);
  });

  test("apply updates a changed service and moves one to another source peer", async () => {
    const moved = readFileSync(at("cluster.yaml"), "utf8")
      .replace("target_peer: gamma", "target_peer: beta")
      .replace("source_peer: beta", "source_peer: gamma");
    writeFileSync(at("moved.yaml"), moved);
    const dry = await json("compose", "apply", "-f", at("moved.yaml"), "--dry-run");
    const applied = await json("compose", "apply", "-f", at("moved.yaml"));
    expect(types(applied)).toEqual(["update_service", "delete_service", "create_service"]);
    expect(dry.steps.map((step: { text: string }) => step.text)).toEqual(
      applied.done.map((step: { text: string }) => step.text),
    );
    expect((await arctic("compose", "diff", "-f", at("moved.yaml"))).code).toBe(0);
  });

  test("status, license and health are shown", async () => {
    expect((await json("cluster", "status")).totals).toMatchObject({ members: 3, services: 2 });
    expect(await ok("cluster", "status")).toContain("3 of 5");
    expect(await json("license", "status")).toMatchObject({ state: "valid", max_nodes: 5 });
    expect((await arctic("health", "--readyz")).code).toBe(0);
    await ok("cluster", "sync");
  });

  test("other programs can verify the agents with the printed certificates, by name and by address", async () => {
    const ca = await ok("cluster", "certificates");
    expect(ca.match(/BEGIN CERTIFICATE/g)).toHaveLength(3);
    for (const servername of ["arctic-agent", undefined]) {
      const port = Number(agents[1]?.address.split(":")[1]);
      const socket = connect({ host: "127.0.0.1", port, ca, ...(servername === undefined ? {} : { servername }) });
      await once(socket, "secureConnect");
      expect(socket.authorized).toBe(true);
      socket.destroy();
    }
  });

  test("doctor asks every peer, and names what it finds", async () => {
    const { code, stdout } = await arctic("doctor", "--json");
    const { peers, diagnoses } = JSON.parse(stdout);
    expect([code, peers]).toEqual([1, 3]);
    for (const peer of ["alpha", "beta", "gamma"])
      expect(diagnoses).toContainEqual(
        expect.objectContaining({
          peer,
          severity: "warning",
          text: expect.stringContaining("start arctic-dataplane"),
        }),
      );
  });

  test("a bug report has the logs of all peers and no secret, wherever one was written", async () => {
    const { clusters } = JSON.parse(readFileSync(at("credentials.json"), "utf8"));
    const [{ client_secret }] = Object.values(clusters) as [{ client_secret: string }];
    const planted = [client_secret, "hunter2", "Bearer-of-bad-news"];
    await ok("peers", "update", "beta", "--description", `password: hunter2 for https://root:hunter2@10.0.0.1/`);
    await ok("services", "update", "lan", "--name", `lan ${client_secret}`);
    // A log or an answer may quote a request's path and headers.
    await arctic("peers", "get", client_secret);
    await arctic("peers", "list", "--token", "Bearer-of-bad-news");
    await ok("bugreport", "--out", at("report.txt"));
    await ok("services", "update", `lan ${client_secret}`, "--name", "lan");
    const text = readFileSync(at("report.txt"), "utf8");
    for (const name of ["alpha", "beta", "gamma"]) expect(text).toContain(`━━ ${name}: agent log`);
    expect(text).toContain('"event":"peer.started"');
    const secrets = ["alpha", "beta", "gamma"].flatMap((name) =>
      ["recovery.token", "peer.key", "tls.pem"].map((file) =>
        readFileSync(join(at(name), "state", file), "utf8").trim(),
      ),
    );
    for (const secret of [...planted, ...secrets.flatMap((lines) => lines.split("\n").slice(0, 3))])
      if (!secret.startsWith("-----")) expect(text).not.toContain(secret);
    expect(statSync(at("report.txt")).mode & 0o777).toBe(0o600);
  });

  test("an unknown name lists the existing ones", async () => {
    const { code, stderr } = await arctic("peers", "get", "delta");
    expect(code).toBe(1);
    for (const name of ["alpha", "beta", "gamma"]) expect(stderr).toContain(name);
  });

  test("a server with an unknown certificate gets no secret", async () => {
    const { code, stderr } = await arctic("peers", "list", "--tls-fingerprint", "0".repeat(64));
    expect(code).toBe(4);
    expect(stderr).toContain("Someone may be intercepting");
    expect(stderr).toContain("nothing was sent");
    const unknown = await runArctic(["peers", "list", "--url", `https://${agents[0]?.address}`], {
      ARCTIC_CONFIG: at("none.yaml"),
      ARCTIC_TOKEN: "not-a-real-token",
    });
    expect(unknown.code).toBe(3);
    expect(unknown.stderr).toContain("is unknown, so no credentials were sent");
  });

  test("an unreachable host stops an apply, unless --ignore-unreachable skips it", async () => {
    const file = composeText().replace("services:", "  - {name: delta, address: 127.0.0.1:1}\nservices:");
    writeFileSync(at("four.yaml"), file.replace("target_peer: gamma", "target_peer: delta"));
    const stopped = await arctic("compose", "apply", "-f", at("four.yaml"), "--json");
    expect(stopped.code).toBe(4);
    expect(JSON.parse(stopped.stderr)).toMatchObject({ code: "PEER_UNREACHABLE", details: [{ peer: "delta" }] });
    const partly = await arctic("compose", "apply", "-f", at("four.yaml"), "--ignore-unreachable", "--json");
    expect(partly.code).toBe(6);
    expect(JSON.parse(partly.stdout).failed.map((failure: { text: string }) => failure.text)).toContain("peer delta");
  });

  test("remove-self does not fail over to another", async () => {
    const config = readFileSync(at("config.yaml"), "utf8").replaceAll(agents[0]?.address ?? "", "127.0.0.1:1");
    // Behind NAT, beta no longer listens at the address in the file.
    const listed = /beta, address: ([\d.:]+)/.exec(readFileSync(at("cluster.yaml"), "utf8"))?.[1] ?? "";
    writeFileSync(at("alpha-away.yaml"), config.replaceAll(listed, agents[1]?.address ?? ""), { mode: 0o600 });
    const away = ["--config", at("alpha-away.yaml")];
    expect((await arctic("peers", "remove-self", "--yes", ...away)).code).toBe(4);
    expect(await ok("peers", "list", ...away)).toContain("gamma");
  });

  test("a deleted peer disappears from all peers", async () => {
    await ok("peers", "delete", "gamma", "--yes");
    const { peers } = await json("peers", "list", "--url", `https://${agents[1]?.address}`);
    expect(peers.map((peer: { name: string }) => peer.name).sort()).toEqual(["alpha", "beta"]);
  });

  test("no secret is in a log", () => {
    const config = JSON.parse(readFileSync(at("credentials.json"), "utf8"));
    for (const { client_secret } of Object.values(config.clusters) as { client_secret: string }[]) {
      for (const name of ["alpha", "beta", "gamma"]) {
        const log = readFileSync(join(at(name), "agent.log"), "utf8");
        expect(log.length).toBeGreaterThan(0);
        expect(log).not.toContain(client_secret);
      }
    }
  });
});
