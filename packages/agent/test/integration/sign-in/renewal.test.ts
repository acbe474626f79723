/** The provider accepts each refresh token once, so a gateway that loses the next token ends the person's lease. */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import type { Delegation } from "@arctic/core/access";
import {
  type Behaviour,
  CLIENT,
  type IdentityProvider,
  startIdentityProvider,
} from "@arctic/testkit/sign-in/identity-provider.ts";
import { afterAll, beforeAll, expect, it, onTestFinished } from "vitest";
import { systemClock } from "../../../src/base/host/clock.ts";
import { Provider } from "../../../src/sign-in/provider/provider.ts";

let server: IdentityProvider;
let provider: Provider;
let delegation: Delegation;
let usual: Behaviour;

beforeAll(async () => {
  server = await startIdentityProvider({ redirectUris: ["https://vpn.example.com/callback"] });
  usual = { ...server.behaviour };
  const client = { issuer: server.issuer, client_id: CLIENT.client_id };
  const groups: Delegation["groups"] = [{ group: "staff", claim: "groups", value: "corp-staff" }];
  delegation = { ...client, groups } as Delegation;
  provider = new Provider(client, () => CLIENT.secret, systemClock);
});

afterAll(() => server?.stop());

/** Returns a function that renews with the person's latest token. */
async function signedIn(login: string) {
  let token = await server.addSignedIn(login, ["corp-staff"]);
  return () =>
    provider.renew(delegation, token, (next) => {
      token = next;
    });
}

const withClaims = (change: object): Partial<Behaviour> => ({ editIdToken: (claims) => ({ ...claims, ...change }) });

it.each<[string, Partial<Behaviour>, string]>([
  ["is for another client", withClaims({ aud: "wiki" }), "reply_invalid"],
  ["is of another issuer", withClaims({ iss: "https://example.com" }), "reply_invalid"],
  ["has no subject", withClaims({ sub: undefined }), "reply_invalid"],
  ["has a malformed date", withClaims({ exp: "tomorrow" }), "reply_invalid"],
  ["has a foreign key", { signsWithForeignKey: true }, "reply_invalid"],
  ["has a MAC with another secret", { macKey: "another-secret-of-the-same-client" }, "reply_invalid"],
  [
    "has a MAC and two audiences",
    { macKey: CLIENT.secret, ...withClaims({ aud: [CLIENT.client_id, "wiki"], azp: CLIENT.client_id }) },
    "reply_invalid",
  ],
  ["has expired", withClaims({ exp: 1 }), "clock_skew"],
  ["omits the groups", withClaims({ groups: undefined, _claim_names: { groups: "src1" } }), "groups_omitted"],
])("concurrent renewals work again after an ID token that %s", async (_, behaviour, cause) => {
  const people = [await signedIn("alice"), await signedIn("bob")];
  Object.assign(server.behaviour, behaviour);
  const failures = await Promise.all(people.map((renew) => renew().catch((error: unknown) => error)));
  Object.assign(server.behaviour, usual);

  expect(failures).toMatchObject([{ facts: { cause } }, { facts: { cause } }]);
  expect(await Promise.all(people.map((renew) => renew()))).toMatchObject([
    { name: "alice@example.com", groups: ["staff"] },
    { name: "bob@example.com", groups: ["staff"] },
  ]);
});

it.each<[string, Partial<Behaviour>]>([
  ["allows only HTTP Basic", { needsBasic: true }],
  ["signs with the client's secret", { macKey: CLIENT.secret }],
  ["sends roles as an object", withClaims({ groups: { "corp-staff": { 1: "example.com" } } })],
  ["refuses requests for the userinfo", { refusesUserinfo: true, ...withClaims({ email: undefined }) }],
])("renewals work with a provider that %s", async (_, behaviour) => {
  const people = [await signedIn("alice"), await signedIn("bob")];
  Object.assign(server.behaviour, behaviour);
  const answers = await Promise.all(people.map((renew) => renew())).finally(() =>
    Object.assign(server.behaviour, usual),
  );
  expect(answers).toMatchObject([{ groups: ["staff"] }, { groups: ["staff"] }]);
});

it.each([
  [429, { "retry-after": "120" }, 120_000],
  [429, {}, 60_000],
  [503, { date: "Fri, 01 Jan 2027 10:00:00 GMT", "retry-after": "Fri, 01 Jan 2027 10:05:00 GMT" }, 300_000],
  [429, { "retry-after": "999999999" }, 3_600_000],
])("HTTP %i with %j pauses the renewals for %i ms", async (status, headers, pauseMs) => {
  const busy = createServer((_, response) => response.writeHead(status, headers).end()).listen(0, "127.0.0.1");
  onTestFinished(() => void busy.close().closeAllConnections());
  await once(busy, "listening");
  let elapsedMs = 0;
  const client = { issuer: `http://127.0.0.1:${(busy.address() as AddressInfo).port}`, client_id: "arctic" };
  const paused = new Provider(client, () => undefined, { ...systemClock, elapsedMs: () => elapsedMs });
  await expect(paused.renew(delegation, "token", () => {})).rejects.toThrow(`HTTP ${status}`);
  elapsedMs = pauseMs - 1;
  expect(paused.isPaused).toBe(true);
  elapsedMs = pauseMs;
  expect(paused.isPaused).toBe(false);
});
