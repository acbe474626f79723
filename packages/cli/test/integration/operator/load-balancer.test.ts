import { type ChildProcess, execFileSync, spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { until } from "@arctic/testkit/agents/agents.ts";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { personWith } from "@arctic/testkit/cli/arctic.ts";
import { type Office, startOffice } from "@arctic/testkit/cli/office.ts";
import { afterAll, beforeAll, expect, test } from "vitest";

const PATH = `${process.env.PATH}:/usr/sbin`;
const isInstalled = (program: string, flag: string) => spawnSync(program, [flag], { env: { PATH } }).status === 0;
const hasPrograms = isInstalled("haproxy", "-v") && isInstalled("openssl", "version");

async function freePort(): Promise<number> {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(server.close(), "close");
  return port;
}

describeUnlessMissing(hasPrograms ? undefined : "no haproxy or no openssl", "a pipeline behind HAProxy", () => {
  let office: Office;
  let haproxy: ChildProcess | undefined;
  let via: string[];
  let environment: Record<string, string>;
  const pipeline = personWith(() => environment);
  const run = (line: string) => pipeline.arctic(...line.split(" "), ...via);
  /** Each command is a new client, so the next command may start only when all agents have this one's changes. */
  const ok = async (line: string) => {
    const ran = await run(line);
    expect(ran.code, `${line}: ${ran.stderr}`).toBe(0);
    await expect.poll(async () => new Set(await Promise.all([0, 1, 2].map(policyAt))).size).toBe(1);
    return ran;
  };
  const policyAt = async (index: number) => {
    const { client } = office.cluster.at(index);
    const [networks, devices, rules] = await Promise.all([
      client.allNetworks(),
      client.allDevices(),
      client.allRules(),
    ]);
    return JSON.stringify([...networks, ...devices, ...rules].map(({ name, etag }) => [name, etag]));
  };

  beforeAll(async () => {
    office = await startOffice(3);
    const { at, cluster, founder } = office;
    const port = await freePort();
    writeFileSync(at("peers.pem"), await founder.ok("cluster certificates"));
    const request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=api";
    const files = ["-keyout", at("api.pem.key"), "-out", at("api.pem")];
    execFileSync("openssl", [...request.split(" "), "-addext", "subjectAltName=IP:127.0.0.1", ...files], {
      stdio: "ignore",
    });
    const configuration = [
      "global\n maxconn 100",
      "listen arctic\n mode http\n timeout connect 30s\n timeout client 60s\n timeout server 60s",
      ` bind 127.0.0.1:${port} ssl crt ${at("api.pem")}\n option forwardfor\n balance roundrobin`,
      ` default-server ssl verify required ca-file ${at("peers.pem")}`,
      ...cluster.members.map(({ agent }, index) => ` server peer-${index} ${agent.address()}`),
    ];
    writeFileSync(at("haproxy.cfg"), `${configuration.join("\n")}\n`);
    haproxy = spawn("haproxy", ["-db", "-f", at("haproxy.cfg")], { env: { PATH }, stdio: "ignore" });
    const { client_id, client_secret } = cluster.at(0).made;
    environment = { ARCTIC_CONFIG: at("none.yaml"), ARCTIC_CLIENT_ID: client_id, ARCTIC_CLIENT_SECRET: client_secret };
    via = ["--url", `https://127.0.0.1:${port}`, "--ca-file", at("api.pem")];
    await until("HAProxy answers", async () => (await run("peers list")).code === 0);
  });
  afterAll(async () => {
    haproxy?.kill("SIGKILL");
    await office?.remove();
  });

  test.each([1, 2, 3])("adds, changes and deletes a network, a device and a rule (round %i)", async (round) => {
    await ok(`networks add 10.2.${round}.0/24 --name site-${round} --peer peer-1`);
    await ok(`devices add laptop-${round} --peer peer-0 --public-key ${randomBytes(32).toString("base64")}`);
    await ok(`access allow --name web-${round} --from laptop-${round} --to site-${round} --ports tcp/80`);
    await ok(`access update web-${round} --ports tcp/443`);
    expect(await office.client.allRules()).toMatchObject([{ ports: ["tcp/443"] }]);
    await ok(`access delete web-${round} --yes`);
    await ok(`devices delete laptop-${round} --yes`);
    await ok(`networks delete site-${round} --yes`);
    expect([await office.client.allRules(), await office.client.allDevices()]).toEqual([[], []]);
  });

  test("exports, compares and applies a compose file", async () => {
    const file = office.at("cluster.yaml");
    await ok("networks add 10.3.0.0/24 --name north --peer peer-1");
    await ok("access allow --name web --from north --to hq --ports tcp/80");
    await ok(`compose export --out ${file}`);
    await ok(`compose diff ${file}`);
    writeFileSync(file, readFileSync(file, "utf8").replace("tcp/80", "tcp/443"));
    expect((await run(`compose diff ${file}`)).code).toBe(2);
    await ok(`compose apply ${file} --yes`);
    expect(await office.client.allRules()).toMatchObject([{ name: "web", ports: ["tcp/443"] }]);
  });

  test("removes the peer that it names in its question", async () => {
    const { left } = JSON.parse((await run("peers remove-self --yes --json")).stdout);
    const { client } = office.cluster.members.find(({ made }) => made.peer_id === left) ?? {};
    expect(await client?.getStatus()).toMatchObject({ standing: "left" });
  });

  test("is told if only half of its credential is set", async () => {
    environment = { ...environment, ARCTIC_CLIENT_SECRET: "" };
    expect(await run("peers list")).toMatchObject({ code: 3, stderr: expect.stringContaining("ARCTIC_CLIENT_SECRET") });
  });
});
