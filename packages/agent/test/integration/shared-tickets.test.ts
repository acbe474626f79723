/** Tests shared tickets from a member's side: its API, and the gossip of a host that skips the API. */

import type { Client } from "@arctic/client";
import { readSharedTicket, type SharedTicket, sharedSecretOf } from "@arctic/client/internal";
import {
  admitPeer,
  type Identity,
  type LiveRecord,
  operatorKeyFrom,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import { clientOf, until } from "@arctic/testkit/agents/agents.ts";
import { createAuthority } from "@arctic/testkit/agents/authority.ts";
import { startLoopbackCluster, type TestCluster } from "@arctic/testkit/agents/loopback-cluster.ts";
import { crypto, newIdentity } from "@arctic/testkit/agents/records.ts";
import { afterEach, beforeEach, expect, it, onTestFinished } from "vitest";
import { systemClock } from "../../src/base/host/clock.ts";
import { startBareMember } from "../helpers/bare-member.ts";

const HOUR_MS = 3_600_000;
const SEATS = 4;
let offsetMs = 0;
let cluster: TestCluster;
let founder: Client;
let stranger: Client;

beforeEach(async () => {
  offsetMs = 0;
  const clock = { ...systemClock, now: () => Date.now() + offsetMs };
  const authority = createAuthority();
  const origin = { authority, license: authority.issue({ max_nodes: SEATS }), prefix: "peer" };
  cluster = await startLoopbackCluster(1, () => ({ clock }), undefined, origin);
  founder = cluster.at(0).client;
  stranger = cluster.at(0).agent.stranger();
});
afterEach(async () => {
  stranger.close();
  await cluster.remove();
  cluster.authority.remove();
});

async function ticketFor(uses: number, creator: Client = founder): Promise<SharedTicket> {
  const { ticket } = await creator.createSharedTicket({ uses, expires_at: rfc3339FromMs(Date.now() + HOUR_MS) });
  return readSharedTicket(ticket) as SharedTicket;
}

function admissionBy({ secret, id, customerId }: SharedTicket, host: Identity | Identity["peerId"]): SignedRecord {
  const operator = operatorKeyFrom(crypto, sharedSecretOf(secret), { clientId: id });
  return admitPeer({ crypto, operator, customerId, now: Date.now() + offsetMs }, host);
}

const redeem = (ticket: SharedTicket, host: Identity | Identity["peerId"] = newIdentity()) =>
  stranger.redeemSharedTicket({ admission: { ...admissionBy(ticket, host) } });
const members = async () => (await founder.getStatus()).totals.members;

async function operatorWith(...scopes: string[]) {
  const made = await founder.createCredential({ scopes });
  const client = clientOf(cluster.at(0).agent, made);
  onTestFinished(() => client.close());
  return { client, id: made.client_id };
}

/** Starts a peer without an agent that has these records, and links it to the member. */
async function linked(identity: Identity, records: readonly unknown[]) {
  const { agent, made } = cluster.at(0);
  const own = { clusterId: made.cluster_id, records: records as SignedRecord[] };
  const host = startBareMember({ identity, license: cluster.license, authority: cluster.authority, cluster: own });
  onTestFinished(() => host.stop());
  return { ...host, say: await host.linkTo(agent.address(), made.peer_id) };
}

/** Shows an admission over gossip, and waits until the member has refused it. */
async function refusedOverGossip(ticket: SharedTicket, known: readonly unknown[]): Promise<void> {
  const identity = newIdentity();
  const admission = admissionBy(ticket, identity);
  const { say } = await linked(identity, [...known, admission]);
  say({ type: "push", records: [admission] });
  const isRefusal = (line: string) => line.includes(identity.peerId) && line.includes("record_owner_ended");
  await until("the member refuses the admission", () => cluster.at(0).agent.logLines.some(isRefusal));
}

it("admits exactly as many hosts as the ticket allows, even if they ask at once or over gossip", async () => {
  const ticket = await ticketFor(2);
  const outcomes = await Promise.allSettled(Array.from({ length: 5 }, () => redeem(ticket)));
  const refusals = outcomes.flatMap((outcome) => (outcome.status === "rejected" ? outcome.reason.details : []));
  expect(refusals).toEqual(Array(3).fill({ reason: "used" }));
  await refusedOverGossip(
    ticket,
    outcomes.flatMap((one) => (one.status === "fulfilled" ? one.value.records : [])),
  );
  expect(await members()).toBe(3);
});

it("refuses a host for which the license has no seat, and keeps its use", async () => {
  const ticket = await ticketFor(10);
  const { records } = await redeem(ticket);
  for (let count = 2; count < SEATS; count += 1) await redeem(ticket);
  await refusedOverGossip(ticket, records);
  await expect(redeem(ticket)).rejects.toMatchObject({ code: "NODE_LIMIT_EXCEEDED" });
  expect((await founder.listTickets()).tickets).toMatchObject([{ uses_left: 10 - (SEATS - 1) }]);
});

it("refuses an expired ticket, a stale admission, and an admission without the host's consent", async () => {
  const ticket = await ticketFor(2);
  await expect(redeem(ticket, newIdentity().peerId)).rejects.toMatchObject({ code: "FORBIDDEN" });
  await expect(stranger.redeemSharedTicket({ admission: {} })).rejects.toMatchObject({ code: "INVALID_REQUEST" });
  const stale = { admission: { ...admissionBy(ticket, newIdentity()) } };
  offsetMs = HOUR_MS + 1000;
  await expect(stranger.redeemSharedTicket(stale)).rejects.toMatchObject({ details: { time: expect.any(String) } });
  await expect(redeem(ticket)).rejects.toMatchObject({ details: { reason: "expired" } });
  offsetMs = 0;
  expect(await members()).toBe(1);
});

it("gives the ticket's secret no access to the API", async () => {
  const { id, secret } = await ticketFor(2);
  const holder = clientOf(cluster.at(0).agent, { client_id: id, client_secret: sharedSecretOf(secret) });
  onTestFinished(() => holder.close());
  await expect(holder.listTickets()).rejects.toMatchObject({ status: 401 });
  await expect(holder.getToken()).rejects.toMatchObject({ status: 401 });
  expect(JSON.stringify([await stranger.getJwks(), await founder.allCredentials()])).not.toContain(id);
});

it("ends a ticket with its creator, and keeps its hosts", async () => {
  const anna = await operatorWith("admin");
  const ticket = await ticketFor(3, anna.client);
  const { records } = await redeem(ticket);
  await founder.deleteCredential(anna.id);
  await expect(redeem(ticket)).rejects.toMatchObject({ details: { reason: "withdrawn" } });
  await refusedOverGossip(ticket, records);
  expect([(await founder.listTickets()).tickets, await members()]).toEqual([[], 2]);
});

it("names the missing scope, or the operators that can withdraw a ticket", async () => {
  const { client } = await operatorWith("peers.write");
  await expect(ticketFor(2, client)).rejects.toThrow("needs the scopes peers.write and credentials.write");
  const { id } = await ticketFor(2);
  await expect((await operatorWith("admin")).client.deleteTicket(id)).rejects.toThrow(/only founder .* can withdraw/);
});

it("keeps a ticket ended if a recovery undoes its withdrawal", async () => {
  const anna = await operatorWith("admin");
  const { id } = await ticketFor(2, anna.client);
  const decisions_until = rfc3339FromMs(Date.now());
  await until("the clock has moved on", () => Date.now() > Date.parse(decisions_until) + 2);
  await anna.client.deleteTicket(id);
  await founder.deleteCredential(anna.id, { decisions_until, removals: "undo" });
  expect((await founder.listTickets()).tickets).toEqual([]);
});

it("a host from before 0.9 that joins is a failing problem, and carries no network", async () => {
  const identity = newIdentity();
  const { records, invited_by } = await redeem(await ticketFor(1), identity);
  const { driver } = await linked(identity, records);
  const { body } = driver.node.registry.get("peer", invited_by, invited_by) as LiveRecord;
  const older = { ...body, name: "older", addresses: [], level: null, features: ["access", "hosts", "host-ids"] };
  await until(
    "the member can write",
    () => !driver.feed({ type: "write", kind: "peer", id: identity.peerId, body: older }).rejection,
  );
  await until("the record arrives", async () => (await founder.allPeers()).some(({ name }) => name === "older"));
  const network = await founder.putNetwork("older", { cidr: "10.7.0.0/24", peer_ids: [identity.peerId] });
  expect(network.problem).toContain("upgrade it to 0.9 first");
  const { problems } = await founder.getOverview();
  expect(problems.filter(({ severity }) => severity === "failing")).toMatchObject([
    { code: "peers_outdated", severity: "failing", text: expect.stringContaining("upgrade to 0.9 first") },
  ]);
});
