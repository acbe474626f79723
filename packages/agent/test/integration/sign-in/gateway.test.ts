/** People sign in at a real provider. The tests share one cluster, and each builds on the people of the earlier tests. */
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { get } from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import type { DelegationInput, Person } from "@arctic/client";
import type { PageFile } from "@arctic/client/internal";
import { createDeviceKeys } from "@arctic/client/internal";
import type { SignedRecord } from "@arctic/core";
import { ENROLMENTS, personIdOf } from "@arctic/core/internal";
import { createTlsIdentity, fingerprintOf } from "@arctic/dataplane";
import { until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster, type TestCluster, type TestMember } from "@arctic/testkit/agents/loopback-cluster.ts";
import { PageVisitor } from "@arctic/testkit/agents/page-visitor.ts";
import { reportWith, startScriptedDataplane } from "@arctic/testkit/doubles/scripted-dataplane.ts";
import { type SteppedClock, startSteppedClock } from "@arctic/testkit/doubles/stepped-clock.ts";
import {
  type Behaviour,
  CLIENT,
  type IdentityProvider,
  PUBLIC_CLIENT_ID,
  SCOPES,
  startIdentityProvider,
} from "@arctic/testkit/sign-in/identity-provider.ts";
import { afterAll, afterEach, beforeAll, describe, expect, it } from "vitest";
import { signInPath } from "../../../src/storage/state/agent-files.ts";

const PAGE_URL = "https://vpn.example.com/staff";
const folder = mkdtempSync(join(tmpdir(), "arctic-sign-in-"));
const certificatePath = join(folder, "page.pem");
const dataplane = startScriptedDataplane(join(folder, "0.sock"), reportWith(["10.1.0.1/24"]));
const otherDataplane = startScriptedDataplane(join(folder, "1.sock"), reportWith(["10.2.0.1/24"]));
/** The enrolment records that have reached the other peer. */
const gossiped: SignedRecord[] = [];
let clock: SteppedClock;
let cluster: TestCluster;
let gateway: TestMember;
let other: TestMember;
let provider: IdentityProvider;
let usual: Behaviour;
let port: number;
let alice: PageVisitor;

const visitor = (address?: string) =>
  new PageVisitor({ url: PAGE_URL, origin: () => `http://127.0.0.1:${port}` }, address);
const idOf = (login: string) => personIdOf(provider.issuer, login);
const personOf = async (login: string): Promise<Person | undefined> =>
  (await other.client.allPeople()).find(({ id }) => id === idOf(login));
const leaseOf = async (login: string) => (await personOf(login))?.leases[0];
const faultsOfGateway = async () => (await other.client.getPeer(gateway.made.peer_id)).faults ?? [];
const setSecret = (client_secret: string) =>
  gateway.client.putSignInSecret({ issuer: provider.issuer, client_id: CLIENT.client_id, client_secret });

async function pageIsOpen(): Promise<void> {
  port = await until("the page is open", async () => (await gateway.client.getSignInGateway()).port);
}

function delegate(change: Partial<DelegationInput> = {}): Promise<unknown> {
  return gateway.client.putDelegation({
    issuer: provider.issuer,
    client_id: CLIENT.client_id,
    scopes: SCOPES,
    gateways: [{ peer_id: gateway.made.peer_id, url: PAGE_URL }],
    groups: ["staff", "admins"].map((group) => ({ group, claim: "groups", value: `corp-${group}` })),
    devices_per_person: 2,
    lease_seconds: 20,
    range: "10.99.0.0/24",
    ...change,
  });
}

async function enrolled(login: string, groups = ["corp-staff"]): Promise<PageVisitor> {
  provider.accounts.set(login, { groups });
  const person = visitor();
  expect(await person.signIn(login)).toBeUndefined();
  await person.addDevice("laptop");
  return person;
}

beforeAll(async () => {
  clock = startSteppedClock(4);
  dataplane.devicePort = 51_841;
  dataplane.deviceReport = { history: { handshakes: {}, complete_since: new Date(0).toISOString() } };
  otherDataplane.devicePort = 51_841;
  provider = await startIdentityProvider({ redirectUris: [`${PAGE_URL}/callback`] });
  usual = { ...provider.behaviour };
  cluster = await startLoopbackCluster(
    2,
    (index) => ({
      clock,
      onNotice: (notice) => {
        if (index === 1 && notice.type === "applied")
          gossiped.push(...notice.records.filter(({ kind }) => kind === ENROLMENTS));
      },
    }),
    (index) => ({
      signInPort: 0,
      ...(index > 0 && { signInHost: "127.0.0.1" }),
      dataplaneSocket: join(folder, `${index}.sock`),
      ...(index === 0 ? { isSignInBehindProxy: true } : { signInCertificatePath: certificatePath }),
    }),
  );
  gateway = cluster.at(0);
  other = cluster.at(1);
  await until(
    "the gateway has a data plane",
    async () => (await other.client.getPeer(gateway.made.peer_id)).has_dataplane,
  );
  await gateway.client.putNetwork("office", { cidr: "10.1.0.0/24", peer_ids: [gateway.made.peer_id] });
});

afterEach(() => void Object.assign(provider.behaviour, usual));

afterAll(async () => {
  await cluster?.remove();
  await provider?.stop();
  clock?.stop();
  dataplane.close();
  otherDataplane.close();
  rmSync(folder, { recursive: true, force: true });
});

describe("the set-up", () => {
  it("says what is wrong with an issuer", async () => {
    expect((await gateway.client.checkIssuer(provider.issuer)).scopes_supported).toContain("offline_access");
    await expect(gateway.client.checkIssuer(`${provider.issuer}/`)).rejects.toThrow("calls itself");
    await expect(gateway.client.checkIssuer(`${provider.issuer}/realm`)).rejects.toThrow("HTTP 404");
    await expect(gateway.client.checkIssuer(`https://${other.agent.address()}`)).rejects.toThrow("NODE_EXTRA_CA_CERTS");
  });

  it("opens the page only at a listed gateway, and without the API", async () => {
    expect((await gateway.client.getSignInGateway()).port).toBeUndefined();
    await setSecret("an outdated secret");
    await delegate();
    await gateway.client.putRule("staff", { from: ["staff"], to: ["office"] });
    await pageIsOpen();
    expect((await other.client.getSignInGateway()).port).toBeUndefined();
    const { port } = await gateway.client.getSignInGateway();
    await expect(fetch(`http://127.0.0.2:${port}/`)).rejects.toMatchObject({ cause: { code: "ECONNREFUSED" } });
    for (const path of ["/v1/health", "v1/peers", "dashboard/"]) expect((await visitor().fetch(path)).status).toBe(404);
    expect((await visitor().fetch(PAGE_URL)).headers.get("location")).toBe(`${PAGE_URL}/`);
  });

  it("reports a wrong secret until it is replaced", async () => {
    provider.accounts.set("alice", { groups: ["corp-staff", "corp-admins", "corp-sales"] });
    expect(await visitor().signIn("alice")).toBe("provider_misconfigured");
    expect((await gateway.client.getSignInGateway()).faults).toMatchObject([{ facts: { cause: "client_refused" } }]);
    await setSecret(CLIENT.secret);
    expect(await gateway.client.getSignInGateway()).toMatchObject({ has_secret: true, problems: [] });
  });
});

describe("a sign-in", () => {
  it("lets a person enrol a device, which reaches the gateway's plan and the other peers", async () => {
    alice = visitor();
    const reply = await alice.fetch(await alice.authorize("alice"));
    expect(reply.headers.get("set-cookie")).toMatch(/^__Secure-.*; Path=\/staff\/; HttpOnly; SameSite=Strict; Secure$/);
    await alice.finish(reply.headers.get("location") ?? "");
    const file = await alice.addDevice("laptop");
    expect(file).toMatchObject({
      address: expect.stringMatching(/^10\.99\.0\./),
      tunnel: { endpoint: "vpn.example.com:51841", reaches: [{ to: "office" }] },
    });
    expect(await alice.me()).toMatchObject({
      person: { id: idOf("alice"), name: "alice@example.com" },
      groups: ["staff", "admins"],
      lease: { is_active: true, is_renewed: true },
      devices: [{ label: "laptop", file_state: "current", connection: { is_connected: false } }],
    });
    await until("the plan has the device", () => JSON.stringify(dataplane.plan).includes(file.public_key));
    await until("the other peer has the device", async () => (await personOf("alice"))?.devices[0] === file.name);
  });

  it("works once, and only in the browser that began it", async () => {
    const person = visitor();
    const used = await person.authorize("alice");
    expect(await person.finish(used)).toBeUndefined();
    expect(await person.finish(used)).toBe("sign_in_expired");
    expect(await visitor().finish(await person.authorize("alice"))).toBe("sign_in_expired");

    provider.accounts.set("mallory", { groups: ["corp-staff"] });
    const foreign = new URL(await visitor().authorize("mallory"));
    foreign.searchParams.set("state", new URL(await person.authorize("alice")).searchParams.get("state") ?? "");
    expect(await person.finish(foreign.href)).toBe("sign_in_expired");
  });

  const shifted = (seconds: number): Partial<Behaviour> => ({
    editIdToken: (claims) => ({ ...claims, iat: Number(claims.iat) + seconds, exp: Number(claims.exp) + seconds }),
  });
  // Alice's renewals go on meanwhile, and a token without her groups would rightly end her lease.
  const withClaims = (change: object): Partial<Behaviour> => ({
    editIdToken: (claims) => (claims.sub === "mallory" ? { ...claims, ...change } : claims),
  });

  it.each<[string, Partial<Behaviour>, string | undefined]>([
    ["a token with a foreign key", { signsWithForeignKey: true }, "token_invalid"],
    ["a token for another client", withClaims({ aud: "wiki" }), "token_invalid"],
    ["a token of another issuer", withClaims({ iss: "https://example.com" }), "token_invalid"],
    ["a token of another sign-in", withClaims({ nonce: "replayed" }), "token_invalid"],
    ["a clock that is an hour ahead", shifted(3_600), "clock_skew"],
    ["a clock that is an hour behind", shifted(-3_600), "clock_skew"],
    ["a clock that is two minutes ahead", shifted(120), undefined],
    ["an overage of groups", withClaims({ groups: undefined, _claim_names: { groups: "src1" } }), "too_many_groups"],
    ["no delegated group", withClaims({ groups: ["corp-sales"] }), "no_group"],
    ["groups only in the userinfo", { hasGroupsInIdToken: false }, undefined],
  ])("copes with %s", async (_, behaviour, refusal) => {
    Object.assign(provider.behaviour, behaviour);
    expect(await visitor().signIn("mallory")).toBe(refusal);
  });

  it("tells the person and the log if the provider refuses", async () => {
    expect(await visitor().signIn("nobody")).toBe("sign_in_denied");
    expect(gateway.agent.logLines.join("")).toContain("the provider answered access_denied");
  });
});

describe("a person's devices", () => {
  it("need a free label and a usable key, within the limit", async () => {
    const [laptop] = (await alice.me()).devices;
    await expect(alice.addDevice("My Phone")).rejects.toMatchObject({ code: "label_invalid" });
    await expect(alice.addDevice("laptop")).rejects.toMatchObject({ code: "label_taken" });
    await expect(alice.addDevice("phone", "A".repeat(43))).rejects.toMatchObject({ code: "key_invalid" });
    await expect(alice.addDevice("phone", laptop?.public_key)).rejects.toMatchObject({ code: "key_taken" });
    await alice.addDevice("phone");
    await expect(alice.addDevice("tablet")).rejects.toMatchObject({ code: "device_limit" });
  });

  it("are out of reach for another person, and for another page", async () => {
    const bob = await enrolled("bob");
    await expect(bob.call("DELETE", "devices/phone")).rejects.toMatchObject({ code: "device_unknown" });
    await expect(bob.call("POST", "devices/phone/file")).rejects.toMatchObject({ code: "device_unknown" });
    const forged = await alice.fetch("api/devices/phone", {
      method: "DELETE",
      headers: { "x-csrf-token": bob.csrfToken },
    });
    expect(await forged.json()).toMatchObject({ code: "request_forged" });
    await bob.call("POST", "logout");
    await expect(bob.me()).rejects.toMatchObject({ code: "signed_out" });
    expect((await alice.me()).devices).toHaveLength(2);
  });

  it("get a fresh file if theirs is outdated", async () => {
    await gateway.client.putDeviceDefaults({ mtu: 1_200 });
    const { public_key } = createDeviceKeys();
    const file = await alice.call<PageFile>("POST", "devices/phone/file", { public_key });
    expect(file).toMatchObject({ public_key, tunnel: { mtu: 1_200 } });
    expect((await alice.me()).devices).toMatchObject([
      { label: "laptop", file_state: "outdated", reasons: ["the MTU is now 1200"] },
      { label: "phone", file_state: "current" },
    ]);
  });

  it("stay deleted if an operator has revoked them", async () => {
    const [, phone] = (await alice.me()).devices;
    await other.client.deleteDevice(phone?.name ?? "");
    await until("the device is gone", async () => (await alice.me()).devices.length === 1);
    await expect(alice.addDevice("phone", phone?.public_key)).rejects.toMatchObject({ code: "key_taken" });
    await alice.addDevice("phone");
    await alice.call("DELETE", "devices/phone");
    expect((await alice.me()).devices).toHaveLength(1);
  });

  it("are locked while the person is blocked", async () => {
    await gateway.client.blockPerson(idOf("alice"));
    await expect(alice.me()).rejects.toMatchObject({ code: "blocked" });
    expect(await visitor().signIn("alice")).toBe("blocked");
    await gateway.client.unblockPerson(idOf("alice"));
    expect((await alice.me()).devices).toHaveLength(1);
  });
});

describe("the limits before a sign-in", () => {
  it("refuse large requests", async () => {
    const body = await visitor().fetch("api/devices", { method: "POST", body: "x".repeat(2_000) });
    expect(await body.json()).toMatchObject({ code: "request_too_large" });
    const head = await visitor().fetch("login", { headers: { cookie: "x".repeat(20_000) } });
    expect([head.status, await head.text()]).toEqual([431, expect.stringContaining("too large")]);
  });

  it("refuse a flood from one address, and let other addresses in", async () => {
    const flood = visitor("198.51.100.1");
    const refusals: (string | null)[] = [];
    for (let count = 0; count <= 100; count += 1)
      refusals.push(new URL((await flood.fetch("login")).headers.get("location") ?? "").searchParams.get("refusal"));
    expect(refusals.filter((code) => code !== null)).toEqual(["too_many_sign_ins"]);
    // The visitor's own entry in the header changes nothing.
    const spoofed = (count: number) => ({ headers: { "x-forwarded-for": `203.0.113.${count % 250}, 198.51.100.1` } });
    await until("the rate is exceeded", async () => {
      const replies = await Promise.all(
        Array.from({ length: 100 }, (_, count) => flood.fetch("api/me", spoofed(count))),
      );
      return (await Promise.all(replies.map((reply) => reply.text()))).join().includes("too_many_requests");
    });
    expect(await visitor().signIn("alice")).toBeUndefined();
  });
});

describe("leases", () => {
  it("outlast a renewal whose ID token is invalid", async () => {
    let renewals = 0;
    provider.behaviour.editIdToken = (claims) => {
      if (claims.sub !== "alice") return claims;
      renewals += 1;
      return renewals === 1 ? { ...claims, aud: "wiki" } : claims;
    };
    await until("the retry is over", async () => renewals > 1 || !(await alice.me()).lease.is_active);
    expect((await alice.me()).lease).toMatchObject({ is_active: true, is_renewed: true });
  });

  it("follow the provider after a restart and a rotation of its keys", async () => {
    await enrolled("carol");
    await gateway.agent.restart(() => provider.rotateKeys());
    provider.accounts.set("alice", { groups: ["corp-staff"] });
    provider.accounts.set("bob", { groups: ["corp-staff"], isDisabled: true });
    provider.accounts.set("carol", { groups: [] });
    await until("alice has lost a group", async () => String((await leaseOf("alice"))?.groups) === "staff");
    for (const login of ["bob", "carol"]) {
      await until(`the lease of ${login} has ended`, async () => (await leaseOf(login))?.is_active === false);
      await until("the log says so", () =>
        gateway.agent.logLines.some((line) => line.includes("lease_ended") && line.includes(login)),
      );
      expect((await personOf(login))?.devices).toHaveLength(1);
    }
    await pageIsOpen();
  });

  it.each([
    { status: 400, body: "" },
    { status: 401, body: { error: "unauthorized_client" } },
  ])("return without a sign-in, and end after the refusal %j", async (refusal) => {
    const hasLease = async (login: string) => (await leaseOf(login))?.is_active;
    const ends = () => gateway.agent.logLines.filter((line) => /lease_ended.*bob/.test(line)).length;
    for (const login of ["bob", "carol"]) provider.accounts.set(login, { groups: ["corp-staff"] });
    await until("both have leases again", async () => (await hasLease("bob")) && hasLease("carol"));
    const before = ends();
    provider.behaviour.refusal = refusal;
    provider.accounts.delete("bob");
    await until("the gateway has ended bob's lease", async () => ends() > before && !(await hasLease("bob")));
    expect(await hasLease("alice")).toBe(true);
    expect((await gateway.client.getSignInGateway()).faults).toEqual([]);
  });

  it("outlast an outage with a warning, and are then renewed", async () => {
    await delegate({ lease_seconds: 3_600 });
    expect(await alice.signIn("alice")).toBeUndefined();
    provider.behaviour.isDown = true;
    await gateway.agent.restart();
    const isWarning = async () => (await faultsOfGateway()).some(({ code }) => code === "sign_in_provider_failed");
    await until("the other peer warns", isWarning);
    await pageIsOpen();
    expect(await visitor().signIn("alice")).toBe("provider_unreachable");
    expect(await leaseOf("alice")).toMatchObject({ is_active: true });

    provider.behaviour.isDown = false;
    const { renewals } = provider;
    await delegate();
    await until("the lease is renewed", () => provider.renewals > renewals);
    await until("the warning is gone", async () => !(await isWarning()));
  });

  it("have a fixed end without a refresh token, even for a public client", async () => {
    await delegate({ client_id: PUBLIC_CLIENT_ID });
    await until(
      "the page has reopened",
      async () => ![port, undefined].includes((await gateway.client.getSignInGateway()).port),
    );
    await pageIsOpen();
    provider.behaviour.issuesRefreshTokens = false;
    expect(await alice.signIn("alice")).toBeUndefined();
    expect(await alice.me()).toMatchObject({
      lease: { is_active: true, is_renewed: false },
      devices: [{ label: "laptop" }],
    });
    expect((await gateway.client.getSignInGateway()).faults).toMatchObject([{ facts: { cause: "no_tokens" } }]);
  });
});

describe("a gateway that the delegation drops", () => {
  it("closes its page and withdraws its people", async () => {
    provider.accounts.set("dave", { groups: ["corp-staff"] });
    expect(await visitor().signIn("dave")).toBeUndefined();
    await delegate({ gateways: [{ peer_id: other.made.peer_id, url: PAGE_URL }] });
    await until("the page is closed", async () => (await gateway.client.getSignInGateway()).port === undefined);
    await until("the records are empty", () =>
      JSON.stringify(gossiped.findLast(({ id }) => id === "0")).includes('"body":{}'),
    );
  });

  it("has left no secret in a file, a log, a record or a bug report", async () => {
    const { stateDir } = gateway.agent.config;
    expect(statSync(signInPath(stateDir)).mode & 0o777).toBe(0o600);
    const files = readdirSync(stateDir).filter((name) => !/-shm$|\.lock$/.test(name));
    const written = [
      ...files.map((name) => readFileSync(join(stateDir, name), "latin1")),
      ...cluster.members.flatMap(({ agent }) => agent.logLines),
      JSON.stringify([gossiped, await gateway.client.getReport("texts")]),
    ].join("\n");
    expect(provider.secrets.size).toBeGreaterThan(20);
    expect([CLIENT.secret, ...provider.secrets].filter((secret) => written.includes(secret))).toEqual([]);
  });
});

it("a page has the agent's certificate until the operator's certificate is usable", async () => {
  const tlsPort = await until("the page is open", async () => (await other.client.getSignInGateway()).port);
  const served = () =>
    new Promise<string>((resolve, reject) => {
      const options = { host: "127.0.0.1", port: tlsPort, path: "/api/me", rejectUnauthorized: false, agent: false };
      get(options, (reply) => resolve(fingerprintOf((reply.resume().socket as TLSSocket).getPeerCertificate().raw))).on(
        "error",
        reject,
      );
    });
  expect(await served()).toBe(other.agent.agent.status().tlsFingerprint);
  expect((await other.client.getSignInGateway()).faults).toMatchObject([{ facts: { cause: "certificate_unusable" } }]);
  const made = createTlsIdentity(["vpn.example.com"]);
  writeFileSync(certificatePath, made.privateKey + made.certificate);
  await until("the page has the new certificate", async () => (await served()) === made.tlsFingerprint);
  expect((await other.client.getSignInGateway()).problems).toEqual([]);
  await other.client.deleteDelegation();
  await until("the page is closed", async () => (await other.client.getSignInGateway()).port === undefined);
});
