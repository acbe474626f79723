/**
 * Joins a cluster of agents with the ticket in `ARCTIC_TICKET`, and prints the cluster's networks
 * whenever they change.
 */
import * as nodeCrypto from "node:crypto";
import type { TLSSocket } from "node:tls";
import { redeemTicket } from "@arctic/client";
import { createClusterNode, cryptoFromNode, type DialId, type Input, rfc3339FromMs } from "@arctic/core";
import { Policy } from "@arctic/core/access";
import { WebSocket } from "ws";

// A real follower stores the membership. At its next start, it passes the data from the `persist` effects as `stored`.
const { identity, roots, license, cluster, records, addresses } = await redeemTicket(process.env.ARCTIC_TICKET ?? "");
const now = () => ({ wall: Date.now(), monotonic: performance.now() });
const node = createClusterNode({
  crypto: cryptoFromNode(nodeCrypto),
  identity,
  roots,
  license,
  cluster,
  stored: { records, book: [], flags: {} },
  bootId: nodeCrypto.randomUUID(),
  heartbeatEveryMs: 60_000,
  startedAt: now(),
});

const socketByLink = new Map<string, WebSocket>();
let timer: NodeJS.Timeout | undefined;
let printed = "";

function feed(input: Input): void {
  for (const effect of node.handle(input, now()).effects) {
    if (effect.type === "dial") dial(effect.dial, effect.address);
    if (effect.type === "send") socketByLink.get(effect.link)?.send(effect.text);
    if (effect.type === "close") socketByLink.get(effect.link)?.close();
    if (effect.type === "notify" && effect.notice.type === "applied") printNetworks();
  }
  clearTimeout(timer);
  if (Number.isFinite(node.wakeAt))
    timer = setTimeout(feed, Math.max(node.wakeAt - performance.now(), 0), { type: "wake" });
}

/**
 * The certificate needs no verification, because core's handshake authenticates the other end of this TLS connection.
 */
function dial(link: DialId, address: string): void {
  const options = { rejectUnauthorized: false, handshakeTimeout: 8000 };
  const socket = new WebSocket(`wss://${address}/v1/gossip`, "arctic.gossip.v1", options);
  let binding = new Uint8Array();
  let ending: Input = { type: "dial_failed", dial: link, reason: "no answer" };
  socketByLink.set(link, socket);
  socket.on("upgrade", (reply) => {
    binding = (reply.socket as TLSSocket).exportKeyingMaterial(32, "EXPORTER-arctic-gossip-v1", Buffer.alloc(0));
  });
  socket.on("open", () => {
    ending = { type: "closed", link };
    feed({ type: "opened", direction: "out", link, binding, dial: link, address });
  });
  socket.on("message", (data) => feed({ type: "received", link, text: String(data) }));
  socket.on("error", (error) => console.error(`${address}: ${error.message}`));
  socket.on("close", () => {
    socketByLink.delete(link);
    feed(ending);
  });
}

function printNetworks(): void {
  const text = new Policy(node, Date.now()).networks.map(({ name, cidr }) => `${name} ${cidr}`).join(", ");
  if (text !== printed) console.log(`networks: ${text}`);
  printed = text;
}

// The empty `agent_version` tells the agents that this member is a follower.
const body = {
  name: "follower",
  description: "",
  addresses: [],
  api_access: "internal",
  tls_fingerprint: "0".repeat(64),
  agent_version: "",
  created_at: rfc3339FromMs(Date.now()),
};
feed({ type: "write", kind: "peer", id: identity.peerId, body });
for (const address of addresses) feed({ type: "join", address });
