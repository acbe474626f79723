import { request as httpRequest } from "node:http";
import { type Bootstrapped, type Client, SCOPES, type Scope, scopeName } from "@arctic/client";
import type { Operation } from "@arctic/client/schema";
import { OPERATIONS, type OperationName } from "@arctic/client/schema";
import { createId } from "@arctic/core";
import { bootstrapped, clientOf, startTestAgent, type TestAgent } from "@arctic/testkit/agents/agents.ts";
import { type Authority, createAuthority } from "@arctic/testkit/agents/authority.ts";
import { crypto, newOperator } from "@arctic/testkit/agents/records.ts";
import { createTokenForge, stolenPeerKey, tokenDefects } from "@arctic/testkit/agents/tokens.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";

const rows = Object.entries(OPERATIONS) as [OperationName, Operation][];
/**
 * The upgrade routes are open only on hosts that are waiting for the upgrade. `test/stored/upgrade.test.ts` covers
 * those routes.
 */
const guarded = rows.filter(
  ([name, { access }]) => access !== "public" && !/^(surveyUpgrade|upgradeCluster)$/.test(name),
);
const scoped = rows.flatMap(([name, operation]): [OperationName, Operation & { access: Scope }][] => {
  const scope = SCOPES.find((candidate) => candidate === operation.access);
  return scope === undefined ? [] : [[name, { ...operation, access: scope }]];
});

const UNKNOWN_CLIENT = newOperator().clientId;

/** The tests iterate over the API's route table, so a new route is covered as soon as it has a row. */
describe("each route of the API", () => {
  let authority: Authority;
  let agent: TestAgent;
  let made: Bootstrapped;
  let client: Client;
  let forge: ReturnType<typeof createTokenForge>;

  beforeAll(async () => {
    authority = createAuthority();
    agent = await startTestAgent(authority.rootsPath);
    made = await bootstrapped(agent, authority.issue(), "guarded");
    client = clientOf(agent, made);
    forge = createTokenForge(made);
  });
  afterAll(async () => {
    client?.close();
    await agent?.remove();
    authority.remove();
  });

  interface Reply {
    readonly status: number;
    readonly code: string | undefined;
    readonly error: string;
  }
  /** Sends a request over plain HTTP on loopback. Disconnects from a stream as soon as the stream starts. */
  const send = (
    operation: Operation,
    options: { token?: string; query?: string; body?: string; type?: string; peer?: string } = {},
  ) =>
    new Promise<Reply>((resolve, reject) => {
      const [host = "", port = ""] = agent.address().split(":");
      const { token, query = "", body, type = "application/json", peer } = options;
      const outgoing = httpRequest(
        {
          host,
          port,
          method: operation.method,
          path: pathOf(operation) + query,
          headers: {
            ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
            ...(peer === undefined ? {} : { "x-arctic-peer": peer }),
            ...(body === undefined ? {} : { "content-type": type, "content-length": Buffer.byteLength(body) }),
          },
        },
        (incoming) => {
          const { statusCode: status = 0 } = incoming;
          if (incoming.headers["content-type"] === "text/event-stream") {
            incoming.destroy();
            resolve({ status, code: undefined, error: "" });
            return;
          }
          let text = "";
          incoming.on("data", (chunk: Buffer) => {
            text += chunk.toString("utf8");
          });
          incoming.on("end", () => {
            const { code, error = "" } = text.startsWith("{") ? JSON.parse(text) : {};
            resolve({ status, code, error });
          });
        },
      );
      outgoing.on("error", reject);
      outgoing.end(body);
    });
  /** Fills the path with well-formed ids that do not exist, so that a call has no effect if it is let through. */
  const pathOf = ({ path }: Operation) =>
    path
      .replace("{peer_id}", made.peer_id)
      .replace("{service_id}", createId("svc", crypto, Date.now()))
      .replace("{route_id}", "1")
      .replace("tests/{id}", "tests/none")
      .replace("{person_id}", "0".repeat(24))
      .replace("{name}", "web")
      .replace("{id}", made.peer_id)
      .replace("{client_id}", UNKNOWN_CLIENT);

  it("refuses a token with any wrong part", async () => {
    const gone = await client.createCredential({ scopes: ["admin"] });
    await client.deleteCredential(gone.client_id);
    const defects = tokenDefects(made, gone, stolenPeerKey(agent.config.stateDir, made.peer_id));
    expect(defects.length).toBeGreaterThan(15);
    const wrong: string[] = [];
    for (const defect of defects) {
      const token = await defect.token();
      for (const [name, operation] of guarded) {
        const { status, code, error } = await send(operation, { token });
        if (status !== 401 || code !== defect.code) wrong.push(`${name}, ${defect.name}: ${status} ${code} ${error}`);
      }
    }
    expect(wrong).toEqual([]);
  });

  it("refuses a caller without a token, except for the bootstrap and the readiness", async () => {
    for (const [name, operation] of guarded.filter(([name]) => name !== "getReady")) {
      const { status, code } = await send(operation);
      const isOwnRule = operation.access === "own_rule";
      expect([name, status, code]).toEqual(isOwnRule ? [name, 400, "MISSING_FIELD"] : [name, 401, "UNAUTHORIZED"]);
    }
  });

  it("refuses a token with every scope but its own", async () => {
    for (const [name, operation] of scoped) {
      const scope = SCOPES.filter((other) => other !== operation.access && other !== "admin")
        .map(scopeName)
        .join(" ");
      const { status, code, error } = await send(operation, { token: await forge({ claims: { scope } }) });
      expect([name, status, code]).toEqual([name, 403, "FORBIDDEN"]);
      expect(error).toContain(scopeName(operation.access));
    }
  });

  it("refuses a token that claims more scopes than its client has", async () => {
    const narrow = await client.createCredential({ scopes: ["services.read"] });
    const forgeNarrow = createTokenForge(narrow);
    for (const [name, operation] of scoped.filter(([, { access }]) => access !== "services.read")) {
      const token = await forgeNarrow({ claims: { scope: scopeName("admin") } });
      expect([name, (await send(operation, { token })).status]).toEqual([name, 403]);
    }
  });

  it("lets a token with its one scope through", async () => {
    for (const [name, operation] of guarded.filter(([name]) => name !== "removeSelf")) {
      const scope =
        operation.access === "any_token" ? scopeName("services.read") : scopeName(operation.access as Scope);
      const { status } = await send(operation, { token: await forge({ claims: { scope } }) });
      expect([name, status === 401 || status === 403]).toEqual([name, false]);
    }
  });

  it("accepts a token for half a minute after its end, but not for a minute", async () => {
    const nowSeconds = Math.floor(Date.now() / 1000);
    const endedBefore = (seconds: number) => ({ claims: { iat: nowSeconds - 1_000, exp: nowSeconds - seconds } });
    expect((await send(OPERATIONS.listPeers, { token: await forge(endedBefore(15)) })).status).toBe(200);
    expect(await send(OPERATIONS.listPeers, { token: await forge(endedBefore(60)) })).toMatchObject({
      status: 401,
      code: "TOKEN_EXPIRED",
    });
  });

  it("refuses unknown and repeated query parameters", async () => {
    const token = await forge();
    for (const [name, operation] of guarded) {
      const required =
        { checkAccess: "&source=10.0.0.1&destination=10.0.0.2&port=icmp", getAddresses: "&name=wiki" }[
          name as string
        ] ?? "";
      const { status, code, error } = await send(operation, { token, query: `?surprise=1${required}` });
      expect([name, status, code]).toEqual([name, 400, "INVALID_REQUEST"]);
      expect(error).toMatch(/^query: .*surprise/);
    }
    for (const [name, operation] of guarded.filter(([, { query }]) => query.safeParse({ limit: "1" }).success)) {
      const { status, error } = await send(operation, { token, query: "?limit=1&limit=2" });
      expect([name, status]).toEqual([name, 400]);
      expect(error).toMatch(/^query\.limit: /);
    }
  });

  it("refuses an unexpected body", async () => {
    const token = await forge();
    for (const [name, operation] of guarded.filter(([, row]) => row.body === undefined && row.method !== "GET")) {
      const { status, code } = await send(operation, { token, body: "{}" });
      expect([name, status, code]).toEqual([name, 400, "INVALID_REQUEST"]);
    }
  });

  const withBody = guarded.filter(([, { body }]) => body !== undefined);
  it.each([
    ["is not JSON", "{", /./],
    ["has a key twice", '{"surprise":1,"surprise":2}', /surprise|twice|duplicate/i],
    ["has a key __proto__", '{"__proto__":{}}', /__proto__/],
    ["is a list", "[]", /^body: /],
    ["is a text", '"x"', /^body: /],
    ["is null", "null", /^body: /],
  ])("refuses a body that %s", async (_, body, message) => {
    const token = await forge();
    for (const [name, operation] of withBody) {
      const { status, error } = await send(operation, { token, body });
      expect([name, status]).toEqual([name, 400]);
      expect(error).toMatch(message);
    }
  });

  it("refuses an unknown field and names it", async () => {
    const token = await forge();
    // Skip the license route: a license may have unknown fields, but this body lacks all the required fields.
    for (const [name, operation] of withBody.filter(([name]) => name !== "putLicense")) {
      const { status, error } = await send(operation, { token, body: '{"surprise":1}' });
      expect([name, status]).toEqual([name, 400]);
      expect(error).toMatch(/^body/);
    }
    for (const name of ["initCluster", "updatePeer", "updateService"] as const)
      expect((await send(OPERATIONS[name], { token, body: '{"surprise":1}' })).error).toMatch(/surprise/);
  });

  it("refuses a body without the content type of JSON", async () => {
    const token = await forge();
    for (const [name, operation] of withBody)
      expect([name, (await send(operation, { token, body: "{}", type: "text/plain" })).status]).toEqual([name, 400]);
  });

  it("refuses malformed ids in the path", async () => {
    const token = await forge();
    for (const [name, operation] of guarded.filter(([, { path }]) => path.includes("{"))) {
      const path = operation.path.replace(/\{\w+\}/g, "z!z");
      const { status, error } = await send(
        { ...operation, path },
        { token, body: operation.body === undefined ? "" : "{}" },
      );
      expect([name, status]).toEqual([name, 400]);
      expect(error).toMatch(/^path\.\w+: /);
    }
  });

  it("refuses to relay a client secret", async () => {
    const peer = made.peer_id.slice(0, -2) + (made.peer_id.at(-2) === "2" ? "3" : "2") + made.peer_id.slice(-1);
    expect(await send(OPERATIONS.putSignInSecret, { token: await forge(), peer })).toMatchObject({
      status: 403,
      error: expect.stringContaining("a secret is not relayed"),
    });
  });

  it("answers unknown routes with 404", async () => {
    const token = await forge();
    for (const path of ["/v1/nothing", "/v1/peers/x/y", "/v1/registry"])
      expect((await send({ ...OPERATIONS.listPeers, path }, { token })).status).toBe(404);
  });

  it("writes no token to its log", () => {
    expect(agent.logLines.join("")).not.toMatch(/eyJ[A-Za-z0-9_-]+\./);
    expect(agent.logLines.join("")).not.toContain("api.failed");
  });
});
