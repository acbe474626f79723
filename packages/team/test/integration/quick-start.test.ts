import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createWebServer } from "node:http";
import { type AddressInfo, connect, createServer } from "node:net";
import { fileURLToPath } from "node:url";
import { format, promisify } from "node:util";
import { openTeam } from "@arctic/team";
import { describeInBrowser, launchBrowser } from "@arctic/testkit/base/browser.ts";
import { backendContract } from "@arctic/testkit/contracts/backend-contract.ts";
import { build } from "esbuild";
import type { Browser, Page } from "playwright-core";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import * as z from "zod";
import { createPackedProject, type PackedProject, programsIn } from "../support/packed-project.ts";

const [quickStart = ""] = programsIn("packages/team/README.md");
const [hostExample = ""] = programsIn("packages/host/README.md");
let project: PackedProject;
beforeAll(() => {
  project = createPackedProject();
});
afterAll(() => project?.remove());

describe("the quick start of the README, in a project that has the packed packages", () => {
  it("runs in Node, and again with the stores that it left", async () => {
    // Another program on this machine may be using the port.
    const program = project.write("quick-start.ts", quickStart.replace("8001", String(await freePort())));
    for (const _ of ["first", "second"]) {
      const running = spawn(process.execPath, [program], { cwd: project.folder, stdio: ["ignore", "pipe", "pipe"] });
      let said = "";
      for (const stream of [running.stdout, running.stderr]) stream.on("data", (part) => (said += String(part)));
      await expect.poll(() => said, { interval: 20 }).toMatch(/name: 'Drill', count: 2|Error/);
      running.kill();
      await once(running, "exit");
      expect(said).toMatch(/^\[\n.*id: 'drill'/s);
    }
  });
});

describe("the host and the team, in the same project", () => {
  it("run the example of the host's README", async () => {
    const path = project.write("host.ts", hostExample.replace("7946", String(await freePort())));
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [path], { cwd: project.folder });
    expect(stderr + stdout).toBe("{ host: '10.0.0.5', port: 443 } 2\n");
  });

  it.each(["esm", "cjs"] as const)("run when they are bundled as one %s file", async (format) => {
    const contents = `import { openNode } from "@arctic/host";
      import { openTeam } from "@arctic/team";
      (async () => {
        const listen = "127.0.0.1:0";
        const node = await openNode({ store: "${format}.db", listen, kinds: {} });
        const team = await openTeam({ listen, collections: {} });
        const all = [node, team, await openNode({ invite: node.invite(), kinds: {} })];
        console.log(node.peers().length);
        for (const one of all) await one.close();
      })();`;
    const outfile = project.write(format === "esm" ? "app.mjs" : "app.cjs", "");
    await build({ stdin: { contents, resolveDir: project.folder }, bundle: true, platform: "node", format, outfile });
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [outfile], { cwd: project.folder });
    expect(stderr + stdout).toBe("2\n");
  });

  it("compile under exactOptionalPropertyTypes, with values that are declared as interfaces", () => {
    const inRepository = (path: string) => fileURLToPath(new URL(`../../../../${path}`, import.meta.url));
    const compilerOptions = {
      strict: true,
      exactOptionalPropertyTypes: true,
      skipLibCheck: false,
      noEmit: true,
      module: "nodenext",
      types: ["node"],
      typeRoots: [inRepository("node_modules/@types")],
    };
    project.write("tsconfig.json", JSON.stringify({ compilerOptions, files: [project.write("typed.ts", typed)] }));
    const tsc = [inRepository("node_modules/typescript/bin/tsc"), "-p", project.folder];
    expect(spawnSync(process.execPath, tsc, { encoding: "utf8" })).toMatchObject({ stdout: "", status: 0 });
  });
});

const typed = `
  import { defineKind, openNode } from "@arctic/host";
  import { openTeam } from "@arctic/team";
  import * as z from "zod";
  interface Service { readonly host: string; readonly port?: number }
  const schema = z.object({ host: z.string(), port: z.number().optional() });
  const web: Service = { host: "web" };
  const { INVITE: invite, STORE: store, NAME: name } = process.env;
  const node = await openNode({ store, name, invite, listen: { host: name }, kinds: { services: defineKind("service", schema) } });
  const team = await openTeam({ store, name, invite, collections: { services: schema } });
  await Promise.all([node.services.put("web", web), team.services.put("web", web)]);
  export const hosts: (string | undefined)[] = [node.services.get("web")?.host, team.services.list()[0]?.value.host];
  // @ts-expect-error
  await node.services.put("web", { host: 1 });
`;

const recipes = [
  ...readFileSync(fileURLToPath(new URL("../../RECIPES.md", import.meta.url)), "utf8").matchAll(
    /^## (.*?)$.*?```ts\n(.*?)```\n+```\n(.*?)```/gms,
  ),
].map(([, name = "", program = "", output = ""]) => ({ name, program, output }));

describe("the recipes, in the same project", () => {
  it("are six", () => expect(recipes).toHaveLength(6));

  it.each(recipes)("$name: prints what the document says", async ({ name, program, output }) => {
    const port = /listen: (\d+)/.exec(program)?.[1] ?? "";
    const path = project.write(`${name.replace(/\W+/g, "-")}.ts`, program.replaceAll(port, String(await freePort())));
    const { stdout, stderr } = await promisify(execFile)(process.execPath, [path], { cwd: project.folder });
    expect(stderr + stdout).toBe(output);
  });
});

describeInBrowser("in a page", () => {
  /** The page's output, as Node would print it. */
  const said: Promise<string>[] = [];
  const lines = () => Promise.all(said);
  let browser: Browser;
  let page: Page;
  let script = "";

  beforeAll(async () => {
    browser = await launchBrowser();
    page = await browser.newPage();
    page.on("console", (message) =>
      said.push(Promise.all(message.args().map((one) => one.jsonValue())).then((all) => format(...all))),
    );
    page.on("pageerror", (error) => said.push(Promise.resolve(String(error))));
    await page.route("http://localhost/**", (route) =>
      route.request().url().endsWith(".js")
        ? route.fulfill({ contentType: "text/javascript", body: script })
        : route.fulfill({ contentType: "text/html", body: '<script type="module" src="/page.js"></script>' }),
    );
  });
  afterEach(() => said.splice(0));
  afterAll(() => browser?.close());

  it("the quick start runs unchanged as a bundle, and again after a reload", async () => {
    script = await bundle(quickStart, project.folder);
    for (const _ of ["first", "second"]) {
      await page.goto("http://localhost/");
      await expect.poll(async () => (await lines())[0]).toMatch(/id: 'drill',\s+value: { name: 'Drill', count: 2 }/);
      said.splice(0);
    }
  });

  it("the example of the host's README runs unchanged", async () => {
    script = await bundle(hostExample, project.folder);
    await page.goto("http://localhost/");
    await expect.poll(lines).toEqual(["{ host: '10.0.0.5', port: 443 } 2"]);
  });

  it.each(recipes)("$name: prints the same", async ({ program, output }) => {
    script = await bundle(program, project.folder);
    await page.goto("http://localhost/");
    await expect.poll(lines).toEqual(output.trimEnd().split("\n"));
  });

  it("joins a member in Node, on the port of its web server", async () => {
    const server = createWebServer((request, response) => {
      const isScript = request.url === "/page.js";
      response.setHeader("Content-Type", isScript ? "text/javascript" : "text/html");
      response.end(isScript ? script : '<script type="module" src="/page.js"></script>');
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const anna = await openTeam({ collections: { counts: z.number() }, listen: { server, address } });
    try {
      await anna.counts.put("from Node", 1);
      script = await bundle(joining(anna.invite()), project.folder);
      await page.goto(`http://${address}/`);
      await anna.counts.until((items) => items.length === 2);
      await expect.poll(lines).toEqual(["[ 'from Node', 'from a page' ]"]);
    } finally {
      // Otherwise the page would dial the closed server, and the browser would log the failure during the next test.
      await page.goto("about:blank");
      await anna.close();
      server.close();
    }
  });

  it("joins over a WebRTC data channel, and goes on offline when the channel closes", async () => {
    script = await bundle(overWebRtc, project.folder);
    // A page needs this permission to use the loopback address.
    await page.context().grantPermissions(["microphone"]);
    await page.goto("http://localhost/");
    await expect.poll(async () => (await lines()).length).toBeGreaterThan(0);
    expect(await lines()).toEqual(["400000 offline"]);
  });

  it("asks the browser to keep its store", async () => {
    const program = `
      import { openTeam } from "@arctic/team";
      navigator.storage.persist = async () => console.log("asked");
      await openTeam({ store: "kept", collections: {} });`;
    script = await bundle(program, project.folder);
    await page.goto("http://localhost/");
    await expect.poll(lines).toEqual(["asked"]);
  });

  it("a store in IndexedDB keeps the contract of stores", async () => {
    const names = [...Object.keys(backendContract), "is open only once"];
    script = await bundle(storeChecks, fileURLToPath(new URL("../../../host/test", import.meta.url)));
    await page.goto("http://localhost/");
    await expect.poll(lines).toEqual(names.map((name) => `${name}: yes`));
  });
});

const joining = (invite: string) => `
  import { openTeam } from "@arctic/team";
  import * as z from "zod";
  const ben = await openTeam({ store: "ben", collections: { counts: z.number() }, invite: "${invite}" });
  await ben.counts.until((items) => items.length === 1);
  await ben.counts.put("from a page", 2);
  console.log(ben.counts.list().map(({ id }) => id));
`;

/** The value exceeds the maximum message size of a data channel. */
const overWebRtc = `
  import { openTeam } from "@arctic/team";
  import * as z from "zod";
  const left = new RTCPeerConnection();
  const right = new RTCPeerConnection();
  const channels = [left, right].map((side) => side.createDataChannel("team", { negotiated: true, id: 0 }));
  const opened = channels.map((channel) => new Promise((resolve) => (channel.onopen = resolve)));
  for (const [from, to] of [[left, right], [right, left]]) {
    from.onicecandidate = ({ candidate }) => candidate?.address === "127.0.0.1" && to.addIceCandidate(candidate);
    await from.setLocalDescription();
    await to.setRemoteDescription(from.localDescription);
  }
  await Promise.all(opened);
  const collections = { notes: { schema: z.string(), maxBytes: 500_000 } };
  const anna = await openTeam({ collections });
  anna.accept(channels[0]);
  const ben = await openTeam({ collections, invite: anna.invite(), connection: channels[1] });
  await anna.notes.put("long", "x".repeat(400_000));
  await ben.notes.until((items) => items.length === 1);
  channels[1].close();
  await ben.notes.put("later", "offline");
  await ben.synced(100);
  console.log(ben.notes.get("long").length + " " + ben.notes.get("later"));
`;

/** A program that runs each contract test against a new database, and prints the results. */
const storeChecks = `
  import { indexedDbBackend } from "../src/store/indexed-db.ts";
  import { backendContract, refusesSecondOpening } from "@arctic/testkit/contracts/backend-contract.ts";
  for (const [name, check] of Object.entries({ ...backendContract, "is open only once": refusesSecondOpening }))
    console.log(name + ": " + (await check(() => indexedDbBackend(name)).then(() => "yes", String)));
`;

async function bundle(contents: string, resolveDir: string): Promise<string> {
  const { outputFiles } = await build({
    stdin: { contents, resolveDir, loader: "ts" },
    bundle: true,
    format: "esm",
    target: "es2023",
    write: false,
    logLevel: "error",
  });
  return outputFiles[0]?.text ?? "";
}

/**
 * Returns a port with a connection in TIME_WAIT. For a minute, Linux does not give the port to a program that asks for
 * any free port, but a program that names the port can listen on it.
 */
async function freePort(): Promise<number> {
  const server = createServer((socket) => socket.end()).listen(0);
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  await once(connect(port, "127.0.0.1").resume(), "close");
  server.close();
  await once(server, "close");
  return port;
}
