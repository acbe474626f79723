import { execFile } from "node:child_process";
import { chmod, mkdtemp, rm, stat } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import {
  connectDataplane,
  type DataplaneClient,
  type DataplaneIdentity,
  type Inspection,
  type NetworkPlan,
  type Trace,
} from "@arctic/dataplane";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { afterEach, beforeEach, expect, test } from "vitest";
import { MAX_LINE_BYTES } from "../../src/base/line-reader.ts";
import {
  type ControlHandler,
  type ControlServer,
  groupId,
  serveControl,
} from "../../src/program/control/control-server.ts";
import { plan, routed } from "../unit/support/example.ts";

const IDENTITY: DataplaneIdentity = {
  version: "0.0.0",
  pegasus: { port: 61_000, tls_fingerprint: "ab".repeat(32) },
  tunnel: { public_key: "A".repeat(43), port: 51_840 },
  tunnel_backend: "userspace",
  relay_engine: "none",
};
const ROTATED: DataplaneIdentity = { ...IDENTITY, tunnel: { public_key: "B".repeat(43), port: 51_840 } };
const OBSERVATION = { observed_at: "2026-01-01T00:00:00Z", flows_at_most: 1_000, services: [], peers: [] };

const TRACE: Trace = { source: "10.71.1.2", hops: [{ name: "service", status: "ok", text: "lan takes it" }] };
const INSPECTION: Inspection = { findings: [{ part: "speed", text: "this kernel has no BBR" }], texts: [] };
const HANDLER: ControlHandler = {
  identity: IDENTITY,
  agentSeen: () => {},
  observe: async () => OBSERVATION,
  rotateTunnelKey: async () => ROTATED,
  apply: async () => OBSERVATION,
  trace: async ({ source }) => ({ ...TRACE, ...(source === undefined ? {} : { source }) }),
  gateway: () => expect.fail("no test asks for it"),
  repairs: () => [],
  activity: () => ({ peers: [], idle_peer_ids: [], dropped_values: 0 }),
  devices: () => expect.fail("no test asks for it"),
  faults: async () => [],
  inspect: async (withTexts) => (withTexts ? { ...INSPECTION, texts: [{ name: "plan", text: "{}" }] } : INSPECTION),
};

let folder: string;
let path: string;
let server: ControlServer;
let client: DataplaneClient;
let applied: NetworkPlan[];
let fail: Error | undefined;

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), "arctic-control-"));
  path = join(folder, "run", "dataplane.sock");
  applied = [];
  fail = undefined;
  server = await serveControl(path, {
    ...HANDLER,
    apply: async (given) => {
      if (fail !== undefined) throw fail;
      applied.push(given);
      return OBSERVATION;
    },
  });
  client = await connectDataplane(path);
});

afterEach(async () => {
  client.close();
  await server.close();
  await rm(folder, { recursive: true, force: true });
});

test("the client applies a plan, observes the services and rotates the tunnel's key", async () => {
  expect(await client.identity()).toEqual(IDENTITY);
  expect(await client.apply(plan([routed("entry")]))).toEqual(OBSERVATION);
  expect(await client.observe()).toEqual(OBSERVATION);
  expect(await client.rotateTunnelKey()).toEqual(ROTATED);
  await client.ping();
  expect(applied).toEqual([plan([routed("entry")])]);
});

test("the client follows a connection, and asks what is wrong on the host", async () => {
  const question = { destination: "10.71.3.2", port: 80, protocol: "tcp" } as const;
  expect(await client.trace({ ...question, source: "10.71.1.9" })).toEqual({ ...TRACE, source: "10.71.1.9" });
  await expect(client.trace({ ...question, destination: "10.71.3.2; reboot" })).rejects.toThrow("params.destination");
  expect(await client.inspect(false)).toEqual(INSPECTION);
  expect((await client.inspect(true)).texts).toHaveLength(1);
});

test("only its owner can use the socket", async () => {
  expect((await stat(path)).mode & 0o777).toBe(0o600);
});

test("an invalid plan is refused with the place of the error and never reaches the data plane", async () => {
  const bad = { ...plan([routed("entry")]), format: 2 } as unknown as NetworkPlan;
  await expect(client.apply(bad)).rejects.toMatchObject({
    code: "INVALID_PLAN",
    message: expect.stringContaining("format: "),
  });
  expect(applied).toEqual([]);
  await client.ping();
});

test("a failure is reported, and the connection continues", async () => {
  fail = new Error("nft refused the ruleset");
  await expect(client.apply(plan([]))).rejects.toMatchObject({ code: "FAILED", message: "nft refused the ruleset" });
  await client.ping();
});

test("pending calls are rejected when the connection ends, and the listener is called", async () => {
  const closed = new Promise<void>((resolve) => client.onClose(resolve));
  const call = client.observe();
  client.close();
  await expect(call).rejects.toThrow("is arctic-dataplane running?");
  await closed;
  await expect(client.ping()).rejects.toThrow("is arctic-dataplane running?");
});

test("without a data plane the error says what to do", async () => {
  await expect(connectDataplane(join(folder, "none.sock"))).rejects.toThrow("(ENOENT): start arctic-dataplane");
});

test("a second server on the same path is refused while the first answers", async () => {
  await expect(serveControl(path, HANDLER)).rejects.toThrow("a data plane is running already");
});

test.each([
  ["no json", "the line is not JSON"],
  ['{"id":1,"method":"surprise"}', "request method"],
  ['{"id":1,"method":"ping","extra":1}', "extra"],
])("the request %s is refused", async (line, message) => {
  const reply = JSON.parse(await raw(`${line}\n`));
  expect(reply.error.code).toBe("INVALID_REQUEST");
  expect(reply.error.message).toContain(message);
});

test("a line beyond the limit ends the connection", async () => {
  expect(await raw("x".repeat(MAX_LINE_BYTES + 1))).toBe("");
});

test("the client refuses a request beyond the limit with a reason, and keeps its connection", async () => {
  const client = await connectDataplane(path);
  const huge = plan([{ ...routed("entry"), name: "x".repeat(MAX_LINE_BYTES) }]);
  await expect(client.apply(huge)).rejects.toThrow(/apply has \d+ bytes, but the data plane reads at most/);
  await client.ping();
  client.close();
});

test("requests may arrive in parts or together", async () => {
  const socket = connect(path);
  const lines: string[] = [];
  const done = new Promise<void>((resolve) => {
    let text = "";
    socket.on("data", (chunk) => {
      text += chunk.toString();
      lines.push(...text.split("\n").slice(0, -1));
      text = text.split("\n").at(-1) ?? "";
      if (lines.length === 3) resolve();
    });
  });
  socket.write('{"id":1,"met');
  await new Promise((resolve) => setTimeout(resolve, 20));
  socket.write('hod":"ping"}\n{"id":2,"method":"ping"}\n{"id":3,"method":"ping"}\n');
  await done;
  socket.destroy();
  expect(lines.map((line) => JSON.parse(line).id).sort()).toEqual([1, 2, 3]);
});

/** Writes the text. Resolves with the first line of the reply, or with an empty string if the connection ends. */
function raw(text: string): Promise<string> {
  return new Promise((resolve) => {
    const socket = connect(path);
    let answer = "";
    socket.on("error", () => {});
    socket.on("close", () => resolve(answer.split("\n")[0] ?? ""));
    socket.on("data", (chunk) => {
      answer += chunk.toString();
      if (answer.includes("\n")) socket.destroy();
    });
    socket.write(text);
  });
}

describeUnlessMissing(
  process.getuid?.() === 0 ? undefined : "only root gives a socket to a group",
  "with a group",
  () => {
    test("only its members may use it without root", async () => {
      await server.close();
      await chmod(folder, 0o755);
      server = await serveControl(path, HANDLER, 60_001);
      const { mode, gid } = await stat(path);
      expect([mode & 0o777, gid]).toEqual([0o660, 60_001]);
      const openAs = (group: number): Promise<string> => {
        const code = `require("net").connect(${JSON.stringify(path)}).on("connect", () => { console.log("open"); process.exit() }).on("error", (e) => { console.log(e.code); process.exit() })`;
        const argv = ["--reuid=60000", `--regid=${group}`, "--clear-groups", process.execPath, "-e", code];
        return promisify(execFile)("setpriv", argv).then(({ stdout }) => stdout.trim());
      };
      expect(await openAs(60_001)).toBe("open");
      expect(await openAs(60_002)).toBe("EACCES");
    });
  },
);

test("a group is found by name or number, and the error for a missing one says what to do", async () => {
  expect([await groupId("0"), await groupId("root"), await groupId("4711")]).toEqual([0, 0, 4711]);
  await expect(groupId("no-such-group")).rejects.toThrow(
    "--control-group: this host has no group no-such-group; create it: groupadd --system no-such-group",
  );
});
