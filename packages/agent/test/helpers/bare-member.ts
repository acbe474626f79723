import type { Client } from "@arctic/client";
import {
  base64urlFromBytes,
  type ClusterId,
  type Identity,
  isTombstone,
  type JsonObject,
  type License,
  type LinkId,
  type Notice,
  type PeerId,
  type SignedRecord,
} from "@arctic/core";
import type { Driver } from "@arctic/core/host";
import { until } from "@arctic/testkit/agents/agents.ts";
import type { Authority } from "@arctic/testkit/agents/authority.ts";
import type { TestMember } from "@arctic/testkit/agents/loopback-cluster.ts";
import { crypto, recordOf } from "@arctic/testkit/agents/records.ts";
import { stolenPeerKey } from "@arctic/testkit/agents/tokens.ts";
import type { RelayedRequest } from "../../src/api/relaying/relay.ts";
import { systemClock } from "../../src/base/host/clock.ts";
import { type Transport, WebSocketTransport } from "../../src/base/transport/websocket-transport.ts";
import { databasePath } from "../../src/storage/state/agent-files.ts";
import { openSqliteStore } from "../../src/storage/store/sqlite-store.ts";
import type { Snapshot } from "../../src/storage/store/store.ts";
import { bareDriver } from "./bare-driver.ts";
import { createMemoryStore } from "./doubles/memory-store.ts";

export interface BareMemberParts {
  readonly identity: Identity;
  readonly license: License;
  readonly authority: Pick<Authority, "roots">;
  /** The cluster and the records that admit its members. */
  readonly cluster: { readonly clusterId: ClusterId; readonly records: readonly SignedRecord[] };
}

export interface RelayReply {
  readonly status: number;
  readonly code: string | undefined;
  readonly body: Readonly<Record<string, unknown>>;
}

/** A peer without an agent, over real TLS. It sends the messages that a test gives it. */
export interface BareMember {
  readonly driver: Driver<Snapshot>;
  /** Opens a link to the agent at the address, and returns a function that sends messages on it. */
  linkTo(address: string, peer: PeerId): Promise<(message: object) => void>;
  /** Offers an admission to the agent at the address, and waits for the outcome. */
  invite(address: string, admission: SignedRecord): Promise<"joined" | "join_failed">;
  /** Returns the boot id from the peer's heartbeats. */
  bootOf(peer: PeerId): string | undefined;
  /** Relays an operator's request to a linked peer without validating the request. */
  relay(peer: PeerId, request: Partial<RelayedRequest>): Promise<RelayReply>;
  stop(): void;
}

export function startBareMember({ identity, license, authority, cluster }: BareMemberParts): BareMember {
  const wire = new WebSocketTransport({
    clock: systemClock,
    allowLoopback: true,
    createLinkId: () => base64urlFromBytes(crypto.randomBytes(12)),
  });
  const bootByLink = new Map<LinkId, string>();
  const transport: Transport = {
    start: (listener) =>
      wire.start((event) => {
        const boot =
          event.type === "received" ? /"type":"heartbeat","boot":"([^"]+)"/.exec(event.text)?.[1] : undefined;
        if (event.type === "received" && boot !== undefined) bootByLink.set(event.link, boot);
        listener(event);
      }),
    dial: (request) => wire.dial(request),
    send: (link, text) => wire.send(link, text),
    close: (link) => wire.close(link),
    remoteOf: (link) => wire.remoteOf(link),
    stop: () => wire.stop(),
  };
  /** The answers by call id. The value is undefined if the call failed because its link was lost. */
  const answers = new Map<string, string | undefined>();
  const outcomeByAddress = new Map<string, "joined" | "join_failed">();
  const onNotice = (notice: Notice) => {
    if (notice.type === "joined" || notice.type === "join_failed") outcomeByAddress.set(notice.address, notice.type);
    if (notice.type === "answered") answers.set(notice.call, notice.body);
    if (notice.type === "call_failed") answers.set(notice.call, undefined);
  };
  const { roots } = authority;
  const store = createMemoryStore();
  const driver = bareDriver({ store, transport, identity, roots, license, cluster, onNotice });
  driver.start();
  return {
    driver,
    async linkTo(address, peer) {
      const linkOf = () => driver.node.peers.get(peer)?.link;
      driver.feed({ type: "join", address });
      await until(`a link to ${address}`, linkOf);
      return (message) => transport.send(linkOf() ?? "", JSON.stringify(message));
    },
    invite(address, admission) {
      outcomeByAddress.delete(address);
      driver.feed({ type: "join", address, admission });
      return until(`an answer from ${address}`, () => outcomeByAddress.get(address));
    },
    bootOf: (peer) => bootByLink.get(driver.node.peers.get(peer)?.link ?? ""),
    async relay(peer, request) {
      const answer = await until("the peer answers", async () => {
        const call = base64urlFromBytes(crypto.randomBytes(16));
        driver.feed({ type: "call", peer, call, body: JSON.stringify({ format: 1, hops: 1, ...request }) });
        await until("the call ends", () => answers.has(call));
        return answers.get(call);
      });
      const { status, body } = JSON.parse(answer);
      const parsed = body.startsWith("{") ? JSON.parse(body) : {};
      return { status, code: parsed.code, body: parsed };
    },
    stop: () => driver.stop(),
  };
}

/** An attacker that impersonates a member with a copy of the member's disk. */
export type Thief = Awaited<ReturnType<typeof stealMember>>;

/**
 * Makes the thief push `records`, followed by an update of its own peer record. Waits until that update reaches the
 * witness, a third member. By then the receiver has validated all the records.
 */
export async function push(
  { identity, driver }: Thief,
  say: (message: object) => void,
  records: readonly unknown[],
  witness: Pick<Client, "getPeer">,
  change: JsonObject = {},
): Promise<void> {
  const { peerId } = identity;
  const held = driver.node.registry.get("peer", peerId, peerId);
  if (held === undefined || isTombstone(held)) throw new Error("the thief has no record of its own");
  const description = `said at ${Date.now()}`;
  const body = { ...held.body, description, ...change };
  say({ type: "push", records });
  say({ type: "push", records: [recordOf(identity, "peer", peerId, body, Date.now() * 1024, held.customer_id)] });
  await until("the thief's own record is everywhere", async () => {
    return (await witness.getPeer(peerId)).description === description;
  });
}

/** Stops a member's agent and replaces it with a thief that has a copy of everything on the member's disk. */
export async function stealMember(
  { agent, made }: TestMember,
  authority: Pick<Authority, "roots">,
): Promise<BareMember & { readonly identity: Identity; readonly jwk: ReturnType<typeof stolenPeerKey>["jwk"] }> {
  await agent.agent.stop();
  const store = openSqliteStore(databasePath(agent.config.stateDir));
  const { records, flags, metadata, license } = store.load();
  store.close();
  const clusterId = flags.cluster ?? metadata?.cluster_id;
  if (clusterId === undefined || license === undefined) throw new Error("the host was no member");
  const { jwk, ...identity } = stolenPeerKey(agent.config.stateDir, made.peer_id);
  return { ...startBareMember({ identity, license, authority, cluster: { clusterId, records } }), identity, jwk };
}
