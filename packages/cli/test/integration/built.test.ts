import { type ChildProcess, spawn } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { samplePeer, sampleService } from "@arctic/testkit/cli/samples.ts";
import { afterAll, beforeAll, expect, test } from "vitest";
import manifest from "../../package.json" with { type: "json" };
import { loadConfig } from "../../src/run.ts";

/** The built CLI. `npm test` builds it first. */
const ARCTIC = fileURLToPath(new URL("../../bin/arctic.js", import.meta.url));

let directory = "";
let server: Server;
let url = "";
let body: unknown = { peers: [samplePeer("alpha")] };

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), "arctic-built-"));
  server = createServer((_, response) => {
    response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(body));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
});
afterAll(() => {
  server.closeAllConnections();
  server.close();
  rmSync(directory, { recursive: true, force: true });
});

function start(args: readonly string[]): { child: ChildProcess; output: () => string; code: Promise<number | null> } {
  const environment = { PATH: process.env.PATH, HOME: directory, ARCTIC_TOKEN: "not-a-real-token" };
  const child = spawn(ARCTIC, args, { env: environment, stdio: ["ignore", "pipe", "pipe"] });
  let text = "";
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (more) => (text += more));
  return { child, output: () => text, code: new Promise((resolve) => child.once("close", resolve)) };
}

async function arctic(...args: string[]): Promise<{ code: number | null; output: string }> {
  const { output, code } = start(args);
  return { code: await code, output: output() };
}

test("it prints its version", async () => {
  expect(await arctic("--version")).toEqual({
    code: 0,
    output: expect.stringContaining(`arctic/${manifest.version} `),
  });
  expect((await arctic("version", "--json")).output).toContain(`"arctic": "${manifest.version}"`);
});

test("it calls an agent and prints every format", async () => {
  body = { peers: [samplePeer("alpha")] };
  const list = ["peers", "list", "--url", url];
  expect(await arctic(...list)).toMatchObject({ code: 0, output: expect.stringContaining("alpha") });
  expect(JSON.parse((await arctic(...list, "--json")).output)).toEqual(body);
  expect((await arctic(...list, "-o", "yaml")).output).toContain("name: alpha");
});

test("it refuses a malformed reply", async () => {
  body = { peers: [{ ...samplePeer("alpha"), state: "sideways" }] };
  const { code, output } = await arctic("peers", "list", "--url", url, "--json");
  expect(code).toBe(4);
  expect(JSON.parse(output)).toMatchObject({
    code: "REPLY_MALFORMED",
    error: expect.stringContaining("peers.0.state"),
  });
});

test("it runs to its end when nobody reads stderr", async () => {
  const { child, code } = start(["peers", "list", "--no-such-flag"]);
  child.stderr?.destroy();
  expect(await code).toBe(2);
});

test("its manifest has every command", async () => {
  const built = JSON.parse(readFileSync(new URL("../../dist/oclif.manifest.json", import.meta.url), "utf8"));
  const ids = Object.values<{ id: string; hiddenAliases: string[] }>(built.commands).flatMap((one) => [
    one.id,
    ...one.hiddenAliases,
  ]);
  expect(ids.sort()).toEqual((await loadConfig()).commandIDs.sort());
});

test("it runs commands that call no agent", async () => {
  const made = await arctic(
    "license",
    "keygen",
    "--out",
    join(directory, "k.key"),
    "--roots",
    join(directory, "r.json"),
  );
  expect(made.code).toBe(0);
  await arctic("compose", "init", "-f", join(directory, "c.yaml"));
  expect((await arctic("compose", "validate", "-f", join(directory, "c.yaml"))).output).toContain("is valid");
  expect((await arctic("peers", "get")).code).toBe(2);
  expect((await arctic("__complete", "bash", "peers", "g")).output).toBe("get\n");
});

test("a terminal gets colors, unless NO_COLOR or the configuration turns them off", async () => {
  body = { peers: [samplePeer("alpha")] };
  const list = `${ARCTIC} peers list --url ${url}`;
  expect(await onTerminal(list)).toContain("\u001b[32mconnected\u001b[39m");
  expect(await onTerminal(`NO_COLOR=1 ${list}`)).not.toContain("\u001b");
  await arctic("config", "set", "color", "never");
  expect(await onTerminal(list)).not.toContain("\u001b");
  await arctic("config", "set", "color", "auto");
});

test("a deletion asks for confirmation on a terminal", async () => {
  body = { services: [sampleService("web")], peers: [] };
  const remove = `${ARCTIC} services delete web --url ${url}`;
  expect(await onTerminal(remove, "n")).toContain("nothing was changed");
  expect(await onTerminal(remove, "y")).not.toContain("nothing was changed");
});

/** Runs the CLI on a terminal and returns its output. Types `answer` when the CLI prompts for input. */
async function onTerminal(line: string, answer?: string): Promise<string> {
  const environment = { PATH: process.env.PATH, HOME: directory, ARCTIC_TOKEN: "not-a-real-token" };
  const child = spawn("script", ["-qec", line, "/dev/null"], { env: environment, stdio: ["pipe", "pipe", "inherit"] });
  let text = "";
  child.stdout.setEncoding("utf8").on("data", (more: string) => {
    if (answer !== undefined && !text.includes("[y/N]") && more.includes("[y/N]")) child.stdin.write(`${answer}\n`);
    text += more;
  });
  await new Promise((resolve) => child.once("close", resolve));
  return text;
}

test("it keeps compiled code in a folder that other users cannot write to", () => {
  const folder = join(directory, ".cache", "arctic", "code");
  expect(readdirSync(folder).length).toBeGreaterThan(0);
  expect(statSync(folder).mode & 0o022).toBe(0);
});

test("--watch repeats until Ctrl-C", async () => {
  body = { peers: [samplePeer("alpha")] };
  const { child, output, code } = start(["peers", "list", "--url", url, "--watch", "--interval", "1"]);
  await expect.poll(() => output().match(/NAME/g)?.length, { timeout: 20_000 }).toBeGreaterThanOrEqual(2);
  child.kill("SIGINT");
  await code;
  expect(child.signalCode).toBe("SIGINT");
  expect(output()).not.toContain("\u001b");
});
