/** Forms the cluster. The branches dial the hub, because their NAT lets nobody dial them. */
import { setTimeout as sleep } from "node:timers/promises";
import { ApiError, type Client, createClient } from "@arctic/client";
import type { License, PeerId } from "@arctic/core";
import { HUB } from "./site-plan.ts";

export interface Host {
  readonly name: string;
  /** The agent's `host:port`. */
  readonly address: string;
  readonly fingerprint: string;
  readonly lan: string;
}

export interface Member extends Host {
  readonly client: Client;
  readonly peerId: PeerId;
  /** Returns a client of another member, with this member's credential. */
  clientOf(other: Host): Client;
}

const JOINS_AT_ONCE = 8;

export async function bootstrap(host: Host, license: License): Promise<Member> {
  const optionsFor = ({ address, fingerprint }: Host) =>
    ({
      endpoints: [`https://${address}`],
      trust: { type: "fingerprints", sha256: [fingerprint] },
      timeoutMs: 120_000,
    }) as const;
  const stranger = createClient(optionsFor(host));
  const made = await stranger.bootstrap({ license, name: host.name, addresses: [host.address] });
  stranger.close();
  const auth = { type: "credentials", clientId: made.client_id, clientSecret: made.client_secret } as const;
  const clientOf = (other: Host): Client => createClient({ ...optionsFor(other), auth });
  return { ...host, client: clientOf(host), clientOf, peerId: made.peer_id };
}

/** Joins the hosts to the hub, with a rule in each direction, a server's name and a forwarded domain. */
export async function joinAll(hub: Member, hosts: readonly Host[], license: License): Promise<void> {
  const members: Member[] = [];
  await forEach(hosts, async (host) => {
    const member = await bootstrap(host, license);
    const admission = await hub.client.createAdmission(member.peerId);
    await member.client.move({ ...admission, address: hub.address, followed_by: [] });
    member.client.close();
    while (!(await hasArrived(hub, member))) await sleep(1000);
    members.push(member);
  });
  await hub.client.putNetwork("hub", { cidr: hub.lan, peer_ids: [hub.peerId] });
  await forEach(members, ({ name, lan, peerId }) =>
    hub.client.putNetwork(name, { cidr: lan, peer_ids: [peerId], groups: ["branches"] }),
  );
  await hub.client.putRule("in", { from: ["branches"], to: ["hub"] });
  await hub.client.putRule("out", { from: ["hub"], to: ["branches"], ports: ["tcp/22"] });
  await hub.client.putServer("echo", { addresses: [HUB.server] });
  await hub.client.putDomain(HUB.domain, { to: [HUB.server] });
}

async function hasArrived(hub: Member, { peerId }: Member): Promise<boolean> {
  try {
    return (await hub.client.getPeer(peerId)).has_dataplane === true;
  } catch (error) {
    if (error instanceof ApiError && error.code === "NOT_FOUND") return false;
    throw error;
  }
}

async function forEach<T>(items: readonly T[], step: (item: T) => Promise<unknown>): Promise<void> {
  const waiting = [...items];
  const lane = async (): Promise<void> => {
    for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) await step(next);
  };
  await Promise.all(Array.from({ length: JOINS_AT_ONCE }, lane));
}
