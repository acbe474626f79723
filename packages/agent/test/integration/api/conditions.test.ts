import type { Bootstrapped, Client } from "@arctic/client";
import { bootstrapped, clientOf, startTestAgent, type TestAgent, until } from "@arctic/testkit/agents/agents.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { loneAgent } from "../../helpers/lone-agent.ts";
import { sendRaw } from "../../helpers/network/raw-request.ts";

describe("conditional writes through a peer that relays them to the owner", () => {
  const near = loneAgent();
  let far: TestAgent;
  let made: Bootstrapped;
  let client: Client;
  let ends: { source_peer_id: Bootstrapped["peer_id"]; target_peer_id: Bootstrapped["peer_id"] };
  const refused = { status: 412, code: "PRECONDITION_FAILED" };

  beforeAll(async () => {
    const license = near.authority.issue();
    far = await startTestAgent(near.authority.rootsPath);
    made = await bootstrapped(near.agent, license, "near");
    ends = { source_peer_id: (await bootstrapped(far, license, "far")).peer_id, target_peer_id: made.peer_id };
    client = clientOf(near.agent, made);
    await client.addPeer({ address: far.address() });
  });
  afterAll(async () => {
    client?.close();
    await far?.remove();
  });

  it("create one service if several callers create it at once", async () => {
    const outcomes = await Promise.allSettled(
      [1, 2, 3].map(() => client.ifNew().createService({ ...ends, name: "once" })),
    );
    expect(outcomes.filter(({ status }) => status === "rejected")).toMatchObject([
      { reason: refused },
      { reason: refused },
    ]);
    expect(await client.viaPeer(ends.source_peer_id).allServices()).toHaveLength(1);
  });

  it("change a peer only if it is as its caller read it", async () => {
    const { id, etag } = await client.getPeer(ends.source_peer_id);
    const changed = await client.ifMatch(etag).updatePeer(id, { description: "first" });
    await expect(client.ifMatch(etag).updatePeer(id, { description: "second" })).rejects.toMatchObject(refused);
    expect(await client.ifMatch(changed.etag).updatePeer(id, { dashboard: false })).toMatchObject({
      description: "first",
    });
  });

  it("change a service only if it is as its caller read it", async () => {
    const { id, etag } = await client.createService({ ...ends, name: "web" });
    const seen = await until("it has spread", async () => (await client.allServices()).find((one) => one.id === id));
    expect(seen.etag).toBe(etag);
    const route = { priority: 0, dest_cidr: "10.0.0.0/8" };
    const stale = client.ifMatch(etag);
    await stale.addRoutes(id, { routes: [route] });
    for (const change of [
      () => stale.updateService(id, { routes: [] }),
      () => stale.addRoutes(id, { routes: [route] }),
      () => stale.updateRoute(id, 1, route),
      () => stale.deleteRoute(id, 1),
      () => stale.deleteService(id),
    ])
      await expect(change()).rejects.toMatchObject(refused);

    const body = JSON.stringify({
      grant_type: "client_credentials",
      client_id: made.client_id,
      client_secret: made.client_secret,
    });
    const token = String((await sendRaw(far, { method: "POST", path: "/v1/oauth/token", body })).body.access_token);
    const present = await sendRaw(far, { method: "GET", path: `/v1/services/${id}`, token });
    expect(present.body).toMatchObject({ etag: present.etag, routes: [route] });
    await client.ifMatch(`${etag}, ${present.etag}`).deleteService(id);
  });
});
