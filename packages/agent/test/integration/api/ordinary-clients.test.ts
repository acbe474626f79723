import { request } from "node:http";
import type { Bootstrapped } from "@arctic/client";
import { bootstrapped, clientOf, startTestAgent } from "@arctic/testkit/agents/agents.ts";
import * as oauth from "oauth4webapi";
import { beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { loneAgent } from "../../helpers/lone-agent.ts";
import { sendRaw } from "../../helpers/network/raw-request.ts";

describe("the API with ordinary HTTP clients and proxies", () => {
  const lone = loneAgent();
  let made: Bootstrapped;
  let license: ReturnType<typeof lone.authority.issue>;
  beforeAll(async () => {
    license = lone.authority.issue();
    made = await bootstrapped(lone.agent, license, "one");
  });
  const tokenRequest = () => ({
    grant_type: "client_credentials",
    client_id: made.client_id,
    client_secret: made.client_secret,
  });
  const postToken = (body: string, headers = {}) =>
    sendRaw(lone.agent, { method: "POST", path: "/v1/oauth/token", body, headers });

  it("ignores an offer to upgrade to HTTP/2, also in a request with a body", async () => {
    const headers = { connection: "Upgrade, HTTP2-Settings", upgrade: "h2c", "http2-settings": "AAMAAABk" };
    const status = await new Promise((resolve, reject) => {
      const url = `http://${lone.agent.address()}/livez`;
      request(url, { headers, agent: false }, (reply) => resolve(reply.resume().statusCode))
        .on("error", reject)
        .end();
    });
    expect(status).toBe(200);
    expect((await postToken(JSON.stringify(tokenRequest()), headers)).body.token_type).toBe("Bearer");
  });

  it.each(["oidc", "oauth2"] as const)("gives an OAuth library a token after %s discovery", async (algorithm) => {
    const issuer = new URL(`http://${lone.agent.address()}`);
    const options = { [oauth.allowInsecureRequests]: true };
    const server = await oauth.processDiscoveryResponse(
      issuer,
      await oauth.discoveryRequest(issuer, { algorithm, ...options }),
    );
    const client = { client_id: made.client_id };
    const secret = oauth.ClientSecretBasic(made.client_secret);
    const reply = await oauth.clientCredentialsGrantRequest(server, client, secret, {}, options);
    const { access_token } = await oauth.processClientCredentialsResponse(server, client, reply);
    expect((await sendRaw(lone.agent, { method: "GET", path: "/v1/peers", token: access_token })).status).toBe(200);
  });

  it("names the URL that the caller used as its issuer", async () => {
    const path = "/.well-known/openid-configuration";
    const behindProxy = await fetch(`http://${lone.agent.address()}${path}`, {
      headers: { "x-forwarded-proto": "https" },
    });
    expect(await behindProxy.json()).toMatchObject({ issuer: `https://${lone.agent.address()}` });
    const absolute = await sendRaw(lone.agent, { method: "GET", path: `https://api.example${path}` });
    expect(absolute.body.issuer).toBe("https://api.example");
  });

  it("takes a token request as JSON, and says what it takes if the body is something else", async () => {
    const body = JSON.stringify({ ...tokenRequest(), scope: ["peers.read"] });
    expect((await postToken(body)).body.scope).toBe("urn:tillered:arctic:peers.read");
    const mislabelled = await postToken(body, { "content-type": "application/x-www-form-urlencoded" });
    expect(mislabelled.body.error_description).toContain("Content-Type: application/json");
    expect((await postToken(JSON.stringify({ ...tokenRequest(), client_secret: "sec_x" }))).body.error).toBe(
      "invalid_client",
    );
    for (const wrong of ["{", "[]", '{"scope":"a","scope":"b"}'])
      expect((await postToken(wrong)).body.error_description).toContain("x-www-form-urlencoded");
  });

  it.each(["x-forwarded-for", "forwarded", "x-real-ip", "via", "x-forwarded-host"])(
    "asks for a token for metrics if a request from loopback has the header %s",
    async (name) => {
      const metrics = { method: "GET", path: "/metrics" };
      const forwarded = { ...metrics, headers: { [name]: "127.0.0.1" } };
      const token = String((await postToken(JSON.stringify(tokenRequest()))).body.access_token);
      const replies = await Promise.all(
        [metrics, forwarded, { ...forwarded, token }].map((one) => sendRaw(lone.agent, one)),
      );
      expect(replies.map(({ status }) => status)).toEqual([200, 401, 200]);
    },
  );

  it("tells the reasons of its readiness checks only on loopback, or with a token", async () => {
    const local = { method: "GET", path: "/readyz" };
    const remote = { ...local, headers: { "x-forwarded-for": "203.0.113.9" } };
    const token = String((await postToken(JSON.stringify(tokenRequest()))).body.access_token);
    const replies = await Promise.all([local, remote, { ...remote, token }].map((one) => sendRaw(lone.agent, one)));
    expect(replies.map(({ body }) => JSON.stringify(body).includes('"reason"'))).toEqual([true, false, true]);
    expect(replies[1]).toMatchObject({ status: 200, body: { status: "ready" } });
  });

  it("reads a service as people write it, and stores it in canonical form", async () => {
    const other = await startTestAgent(lone.authority.rootsPath);
    const client = clientOf(lone.agent, made);
    onTestFinished(async () => {
      client.close();
      await other.remove();
    });
    const { peer_id } = await bootstrapped(other, license, "other");
    await client.addPeer({ address: `https://${other.address()}/` });
    const token = String((await postToken(JSON.stringify(tokenRequest()))).body.access_token);
    const create = (fields: string) =>
      sendRaw(lone.agent, {
        method: "POST",
        path: "/v1/services",
        token,
        body: `\ufeff{"target_peer_id":"${peer_id}",${fields}}`,
      });
    const created =
      await create(`"name":"v1.0","transport_type":"KCP","bandwidth_limit_mbps":"1.5G","requires_interface":"yes",
      "desired_ipv6_cidr":"FD00:0::9/64","routes":[{"priority":10.0,"dest_cidr":"10.1.0.0/255.255.0.0"}]`);
    expect(created.body).toMatchObject({
      name: "v1.0",
      transport_type: "tcp",
      bandwidth_limit_mbps: 1500,
      desired_ipv6_cidr: "fd00::9/64",
      routes: [{ priority: 10, dest_cidr: "10.1.0.0/16" }],
    });
    expect((await create('"routes":[{"priority":0,"dest_cidr":"10.1.0.1/16"}]')).body).toMatchObject({
      code: "INVALID_CIDR",
      error: expect.stringContaining("the network 10.1.0.0/16 or the host 10.1.0.1/32"),
    });
    for (const limit of ["1.000", '"1.000"'])
      expect((await create(`"bandwidth_limit_mbps":${limit}`)).status).toBe(400);
  });
});
