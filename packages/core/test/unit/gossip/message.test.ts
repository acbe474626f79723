import { identityOf, licenseIdOf } from "@arctic/testkit/core/fixtures.ts";
import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../src/base/limits.ts";
import { decodeMessage } from "../../../src/gossip/message.ts";

const bytes32 = "A".repeat(43);
const hello = {
  type: "hello",
  protocol: 1,
  challenge: bytes32,
  peer_id: identityOf("a").peerId,
  public_key: bytes32,
};
const heartbeat = {
  type: "heartbeat",
  boot: "b",
  cluster_id: identityOf("a").peerId.replace("peer_", "clu_"),
  seq: 1,
  time: "2026-01-15T12:00:00Z",
  license_id: licenseIdOf("x"),
  license_hash: bytes32,
  license_issued_at: "2026-01-01T00:00:00Z",
  hashes: { peers: bytes32, services: bytes32, others: bytes32 },
  records: [],
};
const invitation = { cluster_id: heartbeat.cluster_id, records: [{}] };
const hashes = Array.from({ length: 256 }, () => "A".repeat(11));
const codeOf = (frame: unknown) => {
  const decoded = decodeMessage(typeof frame === "string" ? frame : JSON.stringify(frame));
  return decoded.ok ? "ok" : decoded.rejection.code;
};

describe("a frame", () => {
  it("of each kind of message is read", () => {
    const messages = [
      hello,
      { ...hello, type: "welcome", signature: "A".repeat(86) },
      { type: "proof", signature: "A".repeat(86), license: {} },
      { type: "proof", signature: "A".repeat(86), license: {}, invitation },
      { type: "guest", standing: "revoked" },
      { type: "refusal", code: "handshake_refused" },
      heartbeat,
      { type: "push", records: [1, null, {}] },
      { type: "offer", entries: [["peer", hello.peer_id, "x", 1]] },
      { type: "want", keys: [["peer", hello.peer_id, "x"]] },
      { type: "buckets", group: "peers", hashes, is_answer: false },
      { type: "ping", nonce: "n" },
      { type: "pong", nonce: "n" },
      { type: "voucher", voucher: {} },
      { type: "license_wanted", hash: bytes32 },
      { type: "license", document: {} },
      { type: "call", call: "c", body: "" },
      { type: "answer", call: "c", body: "" },
    ];
    for (const message of messages) expect(codeOf(message), message.type).toBe("ok");
  });
  it("may contain unknown fields, which are ignored", () => {
    const decoded = decodeMessage(JSON.stringify({ type: "ping", nonce: "n", later: { x: 1 } }));
    expect(decoded).toMatchObject({ ok: true, value: { type: "ping", nonce: "n" } });
  });
  it("over one mebibyte is refused without reading it", () => {
    expect(codeOf(`"${"x".repeat(LIMITS.frameBytes)}"`)).toBe("frame_too_large");
  });
  it("that is not strict JSON is refused", () => {
    for (const frame of [
      "",
      "x",
      "[]",
      "null",
      "7",
      '"ping"',
      "{}",
      '{"type":"ping","nonce":"a","nonce":"b"}',
      '\ufeff{"type":"ping","nonce":"n"}',
      '{"type":"ping","nonce":"n","__proto__":{}}',
      '{"type":"ping","nonce":"n","x":1.50}',
      String.raw`{"type":"ping","nonce":"\ud800"}`,
      "[".repeat(100_000),
    ])
      expect(codeOf(frame), frame.slice(0, 40)).toBe("frame_malformed");
  });
  it("with a missing, wrongly typed or oversized field is refused", () => {
    const wrong = [
      { type: "nonsense" },
      { type: "ping" },
      { type: "ping", nonce: "x".repeat(129) },
      { type: "ping", nonce: 1 },
      { ...hello, protocol: 0 },
      { ...hello, challenge: "A".repeat(42) },
      { ...hello, challenge: `${"A".repeat(42)}=` },
      { ...hello, peer_id: hello.peer_id.toLowerCase() },
      { ...hello, public_key: undefined },
      { ...hello, type: "welcome" },
      { type: "proof", signature: "A".repeat(85) },
      { type: "proof", signature: "A".repeat(86) },
      { type: "proof", signature: "A".repeat(86), license: "text" },
      { type: "proof", signature: "A".repeat(86), license: {}, invitation: { ...invitation, cluster_id: "x" } },
      { type: "guest", standing: "member" },
      { ...heartbeat, seq: 0 },
      { ...heartbeat, time: "yesterday" },
      { ...heartbeat, hashes: { peers: bytes32 } },
      { ...heartbeat, records: {} },
      { ...heartbeat, records: new Array(8193).fill(1) },
      { type: "offer", entries: [["peer", "nobody", "x", 1]] },
      { type: "offer", entries: [["peer", hello.peer_id, "x"]] },
      { type: "offer", entries: [["peer", hello.peer_id, "x", 0]] },
      { type: "want", keys: [["peer", hello.peer_id]] },
      { type: "buckets", group: "none", hashes, is_answer: false },
      { type: "buckets", group: "peers", hashes: hashes.slice(1), is_answer: false },
      { type: "buckets", group: "peers", hashes: [...hashes, "A".repeat(11)], is_answer: false },
      { type: "buckets", group: "peers", hashes, is_answer: "no" },
      { type: "license", document: null },
      { type: "call", call: "c" },
    ];
    for (const message of wrong) expect(codeOf(message), JSON.stringify(message).slice(0, 60)).toBe("frame_malformed");
  });
  it("is refused without repeating its contents", () => {
    const decoded = decodeMessage(JSON.stringify({ type: "ping", nonce: ["a secret of somebody"] }));
    expect(JSON.stringify(decoded)).not.toContain("secret");
  });
});
