/**
 * Two nodes of one cluster in one file, without network, disk or clock. A node takes inputs and returns effects. This
 * example performs a `send` effect by passing the text to the other node. A real host uses sockets and a database. It
 * performs the effects in order, so that `persist` is on disk before anything that follows it is sent.
 */
import {
  admitPeer,
  base64urlFromBytes,
  type ClusterNode,
  createClusterNode,
  createId,
  createIdentity,
  type Effect,
  foundCluster,
  type Identity,
  type Input,
  issueLicense,
  type KindDefinition,
  type Now,
  nobleCrypto,
  type OperatorKey,
  operatorKeyFrom,
  rfc3339FromMs,
} from "@arctic/core";

// The clock is an argument, so this example controls the time itself.
let now = Date.UTC(2026, 0, 1);

// 1. A license authority. Nodes talk to each other only if their licenses belong to the same customer. Nodes stop
// writing two weeks after their license has expired, so a real application renews it in time.
const authority = createIdentity(nobleCrypto, now);
const customerId = createId("cust", nobleCrypto, now);
const license = issueLicense(
  nobleCrypto,
  { keyId: "my-root", secretKey: authority.secretKey },
  {
    customer_id: customerId,
    license_id: createId("lic", nobleCrypto, now),
    replaces: [],
    issued_at: rfc3339FromMs(now),
    expires_at: rfc3339FromMs(now + 365 * 86_400_000),
    max_nodes: 10,
    max_services: 100,
    features: [],
  },
);
const roots = [{ key_id: "my-root", public_key: base64urlFromBytes(authority.publicKey) }];

// 2. The application's own kind of record, with its own check.
const note: KindDefinition = {
  name: "app.note",
  group: "others",
  retention: "window",
  isDeletable: true,
  limitPerOwner: 100,
  checkId: () => undefined,
  checkBody: ({ text }) => (typeof text === "string" && text.length <= 1000 ? undefined : "a note has a short text"),
};

// 3. Two hosts, each with an identity and a cluster of its own. An operator founds a cluster and admits its members.
interface Host {
  readonly name: string;
  readonly identity: Identity;
  readonly operator: OperatorKey;
  readonly node: ClusterNode;
}
const alice = hostNamed("alice");
const bob = hostNamed("bob");
const LINK = "the only link";

// 4. Alice's operator admits bob, and her node asks for a connection. Bob's node is open, so it moves
// into her cluster.
const decider = { crypto: nobleCrypto, operator: alice.operator, customerId, now };
const admission = admitPeer(decider, bob.identity.peerId);
const dial = feed(alice, { type: "join", address: "bob.example:8080", admission }).find(({ type }) => type === "dial");
if (dial?.type !== "dial") throw new Error("the join did not dial");
const binding = new Uint8Array(32).fill(7);
feed(bob, { type: "opened", link: LINK, direction: "in", binding, remoteHost: "alice.example" });
feed(alice, { type: "opened", link: LINK, direction: "out", binding, dial: dial.dial, address: dial.address });
say(`both are in one cluster: ${alice.node.cluster.id === bob.node.cluster.id}`);
say(`alice counts bob as a member: ${alice.node.peers.isMember(bob.identity.peerId)}`);
say(`bob counts alice as a member: ${bob.node.peers.isMember(alice.identity.peerId)}`);

// 5. Alice writes. Her node signs the record and pushes it. Bob's node checks it and keeps it.
feed(alice, { type: "write", kind: "app.note", id: "greeting", body: { text: "Hello, bob." } });
say(`bob reads: ${JSON.stringify(bob.node.registry.live("app.note").map(({ body }) => body.text))}`);

// 6. Bob cannot write in alice's name. If he uses the same id, he creates a separate record of his own.
feed(bob, { type: "write", kind: "app.note", id: "greeting", body: { text: "Hello, alice." } });
say(`alice reads: ${JSON.stringify(alice.node.registry.live("app.note").map(({ body }) => body.text))}`);

// 7. A deletion is also a signed record, and it is final.
feed(alice, { type: "delete", kind: "app.note", id: "greeting" });
say(`bob reads: ${JSON.stringify(bob.node.registry.live("app.note").map(({ body }) => body.text))}`);
const again = alice.node.handle(
  { type: "write", kind: "app.note", id: "greeting", body: { text: "Once more" } },
  timeNow(),
);
say(`alice writes it once more: ${again.rejection?.message}`);
const areEqual = JSON.stringify(alice.node.registry.hashes) === JSON.stringify(bob.node.registry.hashes);
say(`both have the same records: ${areEqual}`);

function hostNamed(name: string): Host {
  const identity = createIdentity(nobleCrypto, now);
  // This secret makes its holder the operator. Keep it with a person, not on a host.
  const secret = base64urlFromBytes(nobleCrypto.randomBytes(32));
  const operator = operatorKeyFrom(nobleCrypto, secret, { now });
  const { clusterId, records } = foundCluster({ crypto: nobleCrypto, operator, customerId, now }, identity.peerId);
  const node = createClusterNode({
    crypto: nobleCrypto,
    identity,
    roots,
    license,
    cluster: clusterId,
    kinds: [note],
    bootId: `${name}'s first start`,
    stored: { records, book: [], flags: {} },
    heartbeatEveryMs: 60_000,
    open: { until: now + 3_600_000 },
    startedAt: timeNow(),
  });
  const host = { name, identity, operator, node };
  // A peer first writes its own record.
  feed(host, { type: "write", kind: "peer", id: identity.peerId, body: peerBody(name) });
  return host;
}

/** Returns both of the hosts' clocks. In this example they advance together. */
function timeNow(): Now {
  return { wall: now, monotonic: now };
}

/** Feeds one input and delivers all messages that follow. Returns the effects of the first step. */
function feed(host: Host, input: Input): readonly Effect[] {
  now += 1;
  const { effects, rejection } = host.node.handle(input, timeNow());
  if (rejection !== undefined) throw new Error(`${host.name}: ${rejection.message}`);
  for (const effect of effects) {
    if (effect.type !== "send") continue;
    const { type } = JSON.parse(effect.text) as { type: string };
    say(`  ${host.name} says ${type}`);
    feed(host.name === "alice" ? bob : alice, { type: "received", link: effect.link, text: effect.text });
  }
  return effects;
}

/** The node adds the id of its cluster. */
function peerBody(name: string) {
  return {
    name,
    description: "",
    addresses: [`${name}.example:8080`],
    api_access: "full",
    tls_fingerprint: "0".repeat(64),
    agent_version: "0.0.0",
    created_at: rfc3339FromMs(now),
  };
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}
