import { type Bootstrapped, type Client, createSecret } from "@arctic/client";
import { bootstrapped, clientOf } from "@arctic/testkit/agents/agents.ts";
import { afterAll, beforeAll, expect, it } from "vitest";
import { loneAgent } from "../../helpers/lone-agent.ts";
import { type RawRequest, sendRaw } from "../../helpers/network/raw-request.ts";

const lone = loneAgent();
let made: Bootstrapped;
let client: Client;
let cookie = "";

beforeAll(async () => {
  made = await bootstrapped(lone.agent, lone.authority.issue(), "seen");
  client = clientOf(lone.agent, made);
});
afterAll(() => client?.close());

const own = () => `https://${lone.agent.address()}`;
/** Returns the headers that the dashboard's own script sends. */
const fromPage = (more: RawRequest["headers"] = {}) => ({
  "x-arctic-dashboard": "1",
  "sec-fetch-site": "same-origin",
  cookie,
  ...more,
});
const signIn = (code: string, headers = fromPage({ origin: own() })) =>
  sendRaw(lone.agent, { method: "POST", path: "/v1/dashboard/session", body: JSON.stringify({ code }), headers });
const newCode = async () => (await client.createDashboardLink(false)).url.split("#sign-in=")[1] ?? "";

it("a link's code opens one session, whose key no script can read", async () => {
  const code = await newCode();
  const { status, setCookie } = await signIn(code);
  expect([status, setCookie]).toEqual([
    204,
    expect.stringMatching(/; Path=\/v1; Max-Age=43200; HttpOnly; Secure; SameSite=Strict$/),
  ]);
  cookie = setCookie.split(";")[0] ?? "";
  expect(await signIn(code)).toMatchObject({ status: 401 });
  const session = await sendRaw(lone.agent, { method: "GET", path: "/v1/dashboard/session", headers: fromPage() });
  expect(session.body).toMatchObject({ peer_id: made.peer_id, client_id: made.client_id, scopes: ["admin"] });
});

it("the session counts only for requests that the page itself sends", async () => {
  const get = (headers: NonNullable<RawRequest["headers"]>) =>
    sendRaw(lone.agent, { method: "GET", path: "/v1/peers", headers }).then(({ status }) => status);
  expect(await get(fromPage())).toBe(200);
  expect(await get(fromPage({ origin: own() }))).toBe(200);
  // A form or an image on another page can send at most the cookie, and a script there cannot send the header.
  expect(await get({ cookie })).toBe(401);
  expect(await get({ cookie, origin: "https://evil.example" })).toBe(403);
  expect(await get(fromPage({ origin: "https://evil.example" }))).toBe(403);
  expect(await get(fromPage({ origin: own().replace(/\d+$/, "1") }))).toBe(403);
  expect(await get(fromPage({ "sec-fetch-site": "same-site" }))).toBe(403);
  expect(await get(fromPage({ cookie: "" }))).toBe(401);
});

it("only a client with its own secret gets a link", async () => {
  const ask = (client_secret: string, token?: string) =>
    sendRaw(lone.agent, {
      method: "POST",
      path: "/v1/dashboard/links",
      body: JSON.stringify({ client_secret }),
      ...(token === undefined ? {} : { token }),
    });
  expect((await ask(made.client_secret)).status).toBe(401);
  const { access_token } = await client.getToken();
  expect((await ask(createSecret({ randomBytes: (count) => new Uint8Array(count) }), access_token)).status).toBe(401);
  expect((await ask(made.client_secret, access_token)).body.path).toMatch(/^\/#sign-in=sec_/);
  expect(lone.agent.logLines.join("")).not.toContain("sign-in=sec_");
});

it("a peer whose dashboard is off has neither pages nor sessions", async () => {
  const statusOf = async (path: string) =>
    (await sendRaw(lone.agent, { method: "GET", path, headers: fromPage() })).status;
  await client.updatePeer(made.peer_id, { dashboard: false });
  expect((await client.getPeer(made.peer_id)).dashboard).toBe(false);
  expect([await statusOf("/"), await statusOf("/v1/dashboard/session")]).toEqual([404, 404]);
  expect(await statusOf("/v1/peers")).toBe(404);
  await expect(client.createDashboardLink(false)).rejects.toMatchObject({ code: "CONFLICT" });
  await client.updatePeer(made.peer_id, { dashboard: true });
  expect(await statusOf("/v1/dashboard/session")).toBe(200);
});

it("signing out ends the session", async () => {
  const end = await sendRaw(lone.agent, { method: "DELETE", path: "/v1/dashboard/session", headers: fromPage() });
  expect(end).toMatchObject({ status: 204, setCookie: expect.stringContaining("Max-Age=0") });
  const after = await sendRaw(lone.agent, { method: "GET", path: "/v1/peers", headers: fromPage() });
  expect(after.status).toBe(401);
});
