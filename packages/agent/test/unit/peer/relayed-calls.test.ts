import { requestDigest, signToken, type TokenTerms } from "@arctic/client/signing";
import { createId, createIdentity } from "@arctic/core";
import { crypto, newOperator } from "@arctic/testkit/agents/records.ts";
import { silentLog } from "@arctic/testkit/doubles/silent-log.ts";
import { describe, expect, it } from "vitest";
import { createApi } from "../../../src/api/pipeline/app.ts";
import type { ApiContext } from "../../../src/api/resources/context.ts";
import { systemClock } from "../../../src/base/host/clock.ts";
import { loneNode } from "../../helpers/lone-node.ts";

const NOW = Date.now();
const member = createIdentity(crypto, NOW);
const { peer, founder } = loneNode();
const context = {
  clock: systemClock,
  log: silentLog,
  crypto,
  peer: () => peer,
  recoveryHash: new Uint8Array(32),
  hostNames: () => [],
  storedOutcomes: [],
  store: { journaled: (_: unknown, work: () => unknown) => work(), commit: () => undefined },
} as unknown as ApiContext;

const ID = "0123456789abcdef";
const LIST = { method: "GET", path: "/v1/services?limit=7" };
const SYNC = { method: "POST", path: "/v1/cluster/sync" };
const PUT = { method: "PUT", path: `/v1/services/${createId("svc", crypto, NOW)}`, body: '{"name":"one"}' };

interface Signed {
  readonly method: string;
  readonly path: string;
  readonly body?: string;
}

function tokenFor(signed: Signed, terms: Partial<TokenTerms> = {}, operator = founder, now = NOW): string {
  const request = requestDigest(signed.method, signed.path, signed.body ?? "");
  return signToken(crypto, operator, { tokenId: ID, ttlSeconds: 60, request, ...terms }, now);
}

describe("a call that a member relays", () => {
  const api = createApi(context);
  const ask = async (sent: Signed, token: string, id = ID) => {
    const message = { format: 1, id, ...sent, token, hops: 1 };
    const answer = JSON.parse(await api.answerRelayed(member.peerId, JSON.stringify(message)));
    return { status: answer.status as number, code: answer.body.startsWith("{") ? JSON.parse(answer.body).code : "" };
  };
  const unauthorized = { status: 401, code: "UNAUTHORIZED" };

  it("is answered if its operator signed exactly this request", async () => {
    expect(await ask(LIST, tokenFor(LIST))).toMatchObject({ status: 200 });
    expect(await ask(SYNC, tokenFor(SYNC, { peer: peer.identity.peerId }))).toMatchObject({ status: 200 });
    expect(await ask(PUT, tokenFor(PUT))).toEqual({ status: 404, code: "NOT_FOUND" });
  });

  it.each<[string, Signed, Signed]>([
    ["method", { ...PUT, method: "POST", path: "/v1/services" }, { ...PUT, path: "/v1/services" }],
    ["path", PUT, { ...PUT, path: `/v1/services/${createId("svc", crypto, NOW)}` }],
    ["query", { ...LIST, path: "/v1/services" }, LIST],
    ["query's order", { ...LIST, path: "/v1/services?cursor=x&limit=7" }, { ...LIST, path: `${LIST.path}&cursor=x` }],
    ["body", { ...PUT, body: '{"name":"two"}' }, PUT],
    ["body, which was none,", { ...SYNC, body: "{}" }, SYNC],
  ])("is refused with another %s than was signed", async (_, sent, signed) => {
    expect(await ask(sent, tokenFor(signed))).toEqual(unauthorized);
  });

  it("is refused if it was signed for another peer, or refers to this one without naming it", async () => {
    const { peerId } = createIdentity(crypto, NOW);
    expect(await ask(LIST, tokenFor(LIST, { peer: peerId }))).toEqual(unauthorized);
    for (const about of [{ method: "DELETE", path: "/v1/peers/self" }, SYNC])
      for (const peer of [undefined, peerId, member.peerId])
        expect(await ask(about, tokenFor(about, { peer }))).toEqual(unauthorized);
  });

  it("is answered if the named peer forwards it", async () => {
    expect(await ask(LIST, tokenFor(LIST, { peer: member.peerId }))).toMatchObject({ status: 200 });
  });

  it("is refused with a one-hour token, and with a token from an unknown signer", async () => {
    const hour = signToken(crypto, founder, { tokenId: ID, ttlSeconds: 3600 }, NOW);
    expect(await ask(LIST, hour)).toEqual(unauthorized);
    expect(await ask(LIST, tokenFor(LIST, {}, newOperator()))).toEqual(unauthorized);
    const asMember = { ...founder, secretKey: member.secretKey };
    expect(await ask(LIST, tokenFor(LIST, {}, asMember))).toEqual(unauthorized);
    expect(await ask(LIST, "")).toMatchObject({ status: 401 });
    expect(await ask(LIST, "x\r\nX-Arctic-Recovery: y")).toMatchObject({ status: 400 });
  });

  it("is refused outside its minute, allowing for clock skew", async () => {
    const signedAt = (seconds: number) => tokenFor(LIST, {}, founder, NOW + seconds * 1000);
    expect(await ask(LIST, signedAt(-80))).toMatchObject({ status: 200 });
    expect(await ask(LIST, signedAt(-100))).toEqual({ status: 401, code: "TOKEN_EXPIRED" });
    expect(await ask(LIST, signedAt(280))).toMatchObject({ status: 200 });
    expect(await ask(LIST, signedAt(320))).toEqual({ status: 401, code: "TOKEN_EXPIRED" });
  });

  it("is refused under an id that was not signed, which would allow a replay", async () => {
    expect(await ask(PUT, tokenFor(PUT), "fedcba9876543210")).toEqual({ status: 400, code: "INVALID_REQUEST" });
  });

  it("gets no token, no stream and no page of another kind", async () => {
    const get = (path: string) => ask({ method: "GET", path }, tokenFor({ method: "GET", path }));
    const grant = { method: "POST", path: "/v1/oauth/token", body: "grant_type=client_credentials" };
    expect(await ask(grant, tokenFor(grant))).toEqual({ status: 403, code: "FORBIDDEN" });
    expect(await get("/v1/events")).toEqual({ status: 400, code: "INVALID_REQUEST" });
    expect(await get("/v1/nothing")).toEqual({ status: 404, code: "NOT_FOUND" });
    expect(await get("/\\evil.example/v1/services")).toMatchObject({ status: 404 });
    expect(await get("//evil.example/v1/services")).toMatchObject({ status: 404 });
  });
});
