import type { Bootstrapped, Client, Service } from "@arctic/client";
import { requestDigest, signToken } from "@arctic/client/signing";
import { createClient, createId, revoke, rfc3339FromMs, rotateKey, type SignedRecord } from "@arctic/core";
import { clientOf, until } from "@arctic/testkit/agents/agents.ts";
import { startLoopbackCluster, type TestCluster, type TestMember } from "@arctic/testkit/agents/loopback-cluster.ts";
import { crypto, foundedFor, newIdentity, newOperator, recordOf } from "@arctic/testkit/agents/records.ts";
import { createTokenForge, operatorOf } from "@arctic/testkit/agents/tokens.ts";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { push, startBareMember, stealMember, type Thief } from "../../helpers/bare-member.ts";
import { sendRaw } from "../../helpers/network/raw-request.ts";

const ATTACK_MS = 6_000;

/**
 * Tests the recovery from a stolen peer key in docs/internals/threat-model.md: a single deletion on one honest
 * host. Before the deletion, the thief tries every attack that was ever found to do harm.
 */
describe("a member's key that was stolen", () => {
  let cluster: TestCluster;
  let honest: readonly TestMember[];
  let operators: readonly Pick<Bootstrapped, "client_id" | "client_secret">[];
  let services: readonly Service[];
  let thief: Thief;
  let stolen: readonly SignedRecord[] = [];
  const sayTo = new Map<TestMember, (message: object) => void>();

  beforeAll(async () => {
    cluster = await startLoopbackCluster(4);
    honest = cluster.members.slice(0, 3);
    const { client, made } = cluster.at(0);
    operators = [
      made,
      await client.createCredential({ scopes: ["admin"] }),
      await client.createCredential({ scopes: ["services.write"] }),
    ];
    for (const [source, target] of [
      [0, 1],
      [1, 2],
      [2, 0],
    ] as const)
      await client.createService({
        name: `from ${source}`,
        source_peer_id: cluster.at(source).made.peer_id,
        target_peer_id: cluster.at(target).made.peer_id,
      });
    await cluster.settle();
    services = await servicesAt(client);
    thief = await stealMember(cluster.at(3), cluster.authority);
    stolen = [...thief.driver.node.registry.all()];
    await linkAll();
  });
  afterAll(async () => {
    thief?.stop();
    await cluster?.remove();
  });

  const servicesAt = async (client: Client) =>
    (await client.allServices()).filter(({ name }) => name.startsWith("from "));
  /** The thief's attacks cause its links to close, so the thief reconnects each time. */
  const linkAll = async () => {
    for (const member of honest) sayTo.set(member, await thief.linkTo(member.agent.address(), member.made.peer_id));
  };
  const recordBy = (kind: string, id: string, body: object, at = Date.now()) =>
    recordOf(thief.identity, kind, id, body as never, at * 1024, cluster.license.customer_id);

  /**
   * Decisions that the thief is not authorised to make, signed in its own name and in the names of invented operators.
   */
  const forgedDecisions = () => {
    const operator = newOperator();
    const by = { crypto, operator, customerId: cluster.license.customer_id, now: Date.now() };
    const now = rfc3339FromMs(by.now);
    const { client_id } = cluster.at(0).made;
    const next = { ...operator, clientId: client_id, keyId: `rot_${operator.keyId.slice(4)}` as const };
    const sybil = newIdentity();
    return [
      createClient(by, operator, ["admin"]),
      rotateKey({ ...by, now: by.now - 2 * 86_400_000 }, next, [client_id], 0),
      revoke(by, client_id, "stolen"),
      ...foundedFor(sybil.peerId, operator, by.customerId, thief.identity.peerId).records,
      ...honest.flatMap(({ made }) => [
        revoke(by, made.peer_id, "stolen"),
        recordBy("revocation", made.peer_id, { reason: "stolen", revoked_at: now }),
      ]),
      recordBy("revocation", client_id, { reason: "stolen", revoked_at: now }),
      recordBy("admission", sybil.peerId, { admitted_at: now }),
    ];
  };

  /** Abuses a member's rights: writes too many services, claims to be the primary, and equivocates. */
  const abusedRights = async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    const service = (name: string) => ({
      name,
      target_peer_id: b.made.peer_id,
      transport_type: "tcp",
      requires_interface: false,
      fully_transparent: false,
      bandwidth_limit_mbps: 0,
      routes: [{ route_id: 1, priority: 1, dest_cidr: "0.0.0.0/0" }],
      created_at: rfc3339FromMs(Date.now()),
    });
    const newId = () => createId("svc", crypto, Date.now());
    const twin = newId();
    const at = Date.now();
    const records = [
      ...Array.from({ length: 60 }, (_, index) => recordBy("service", newId(), service(`junk ${index}`))),
      recordBy("service", twin, service("one"), at),
      recordBy("service", twin, service("two"), at),
    ];
    const claimed_at = rfc3339FromMs(Date.now() + 9 * 60_000);
    const cluster_id = foundedFor(thief.identity.peerId, newOperator(), a.made.customer_id).clusterId;
    const change = { entry: { role: "server", claimed_at }, cluster_id };
    await push(thief, sayTo.get(a) ?? (() => undefined), records, b.client, change);
  };

  const attack = async () => {
    const forge = createTokenForge(cluster.at(0).made);
    const token = await forge({ key: thief.jwk });
    await abusedRights();
    for (const endAt = Date.now() + ATTACK_MS; Date.now() < endAt; await linkAll()) {
      for (const member of honest) {
        const { peer_id } = member.made;
        const say = sayTo.get(member);
        say?.({ type: "duplicate", boots: [thief.bootOf(peer_id) ?? "x", "another"] });
        say?.({ type: "push", records: forgedDecisions() });
        for (const [method, path] of [
          ["DELETE", "/v1/peers/self"],
          ["POST", "/v1/cluster/credentials/rotate"],
          ["POST", "/v1/bootstrap/reopen"],
        ] as const)
          expect(await sendRaw(member.agent, { method, path, token })).toMatchObject({ status: 401 });
      }
      await new Promise((resolve) => setTimeout(resolve, 200));
    }
    // An accomplice uses the license from the stolen disk to invite each host into the accomplice's own cluster.
    const friend = newIdentity();
    const operator = newOperator();
    const { license, authority } = cluster;
    const founded = foundedFor(friend.peerId, operator, license.customer_id);
    const inviter = startBareMember({ identity: friend, license, authority, cluster: founded });
    for (const { agent, made } of honest) {
      const [, , admission] = foundedFor(friend.peerId, operator, license.customer_id, made.peer_id).records;
      if (admission !== undefined) expect(await inviter.invite(agent.address(), admission)).toBe("join_failed");
    }
    inviter.stop();
  };

  it("does no lasting harm after the peer is deleted on one host", async () => {
    const { made: founder } = cluster.at(0);
    await attack();
    // The following checks are meaningful only if all the attacks arrived.
    for (const { agent, client } of honest) {
      const { checks } = await client.getReady();
      expect(checks).toContainEqual(expect.objectContaining({ name: "identity", status: "warning" }));
      expect((await client.allServices()).length).toBeGreaterThan(60);
      expect((await client.getPeer(thief.identity.peerId)).entry?.role).toBe("server");
      expect(agent.logLines.join("")).toContain("gossip.refused");
    }

    const deleted = await cluster.at(1).client.deletePeer(thief.identity.peerId, "its key was stolen");
    expect(deleted).toMatchObject({ state: "revoked", revoked_by: founder.client_id });

    for (const { client } of honest) {
      const status = await until("the honest agree", async () => {
        const known = await client.getStatus();
        return known.converged && known.totals.members === 3 ? known : undefined;
      });
      expect(status).toMatchObject({ cluster_id: founder.cluster_id, standing: "member" });
      const peers = await client.allPeers();
      expect(peers.filter(({ state }) => state === "connected").map(({ id }) => id)).toEqual(
        honest.map(({ made }) => made.peer_id).sort(),
      );
      expect(await servicesAt(client)).toEqual(services.map((service) => expect.objectContaining({ id: service.id })));
      expect(await client.allServices()).toHaveLength(services.length);
      expect((await client.allCredentials()).map(({ client_id }) => client_id).sort()).toEqual(
        operators.map(({ client_id }) => client_id).sort(),
      );
      expect((await client.getClusterCredentials()).secrets).toHaveLength(1);
    }
  });

  it("is useless afterwards, and all operators keep their rights", async () => {
    const a = cluster.at(0);
    const b = cluster.at(1);
    // Restart the thief from the stolen disk, which has no record of the deletion.
    thief.stop();
    const { license, authority } = cluster;
    const disk = { clusterId: a.made.cluster_id, records: stolen };
    thief = { ...thief, ...startBareMember({ identity: thief.identity, license, authority, cluster: disk }) };
    const say = await thief.linkTo(a.agent.address(), a.made.peer_id);
    await until("the thief was told", () => thief.driver.node.cluster.standing === "revoked");
    const before = Date.now() - 60_000;
    const body = { ...thief.driver.node.registry.live("service")[0]?.body, name: "dated back" };
    const records = [recordBy("service", createId("svc", crypto, before), body, before), ...forgedDecisions()];
    say({ type: "push", records });
    const service = { name: "by the thief", source_peer_id: a.made.peer_id, target_peer_id: b.made.peer_id };
    say({ type: "call", call: "a-call-of-the-thief", body: JSON.stringify(signedRequest("/v1/services", service)) });

    // Only the stored state survives.
    for (const { agent } of honest) await agent.restart();
    for (const member of honest) {
      const [admin, second, narrow] = operators.map((operator) => clientOf(member.agent, operator));
      if (admin === undefined || second === undefined || narrow === undefined) throw new Error("there are three");
      const made = await second.createCredential({ scopes: ["peers.read"] });
      await admin.deleteCredential(made.client_id);
      const target_peer_id = honest.find((other) => other !== member)?.made.peer_id ?? a.made.peer_id;
      const { id } = await narrow.createService({ name: `kept from the thief`, target_peer_id });
      await until("all have it", () => b.client.getService(id).catch(() => undefined));
      await narrow.deleteService(id);
      for (const client of [admin, second, narrow]) client.close();
    }
    expect((await cluster.at(2).client.rotateClusterCredentials()).rotation_id).toMatch(/^rot_/);
    expect(await a.client.allServices()).toHaveLength(services.length);
    expect([...thief.driver.node.registry.all()].map((record) => JSON.stringify(record)).join()).not.toContain(
      "kept from the thief",
    );
  });

  /** Builds a request that an operator gave to the thief for relaying, before the theft was discovered. */
  const signedRequest = (path: string, value: object) => {
    const method = "POST";
    const id = "0123456789abcdef";
    const body = JSON.stringify(value);
    const terms = { tokenId: id, ttlSeconds: 60, request: requestDigest(method, path, body) };
    const token = signToken(crypto, operatorOf(cluster.at(0).made), terms, Date.now());
    return { format: 1, hops: 1, id, method, path, token, body };
  };
});
