import { clusterOf, crypto, identityOf, NOW, operatorOf } from "@arctic/testkit/core/fixtures.ts";
import { base64urlFromBytes } from "../../../../packages/core/src/encoding/base64url.ts";
import { peerIdFromKey } from "../../../../packages/core/src/identity/id.ts";

export function idVectors() {
  const alice = identityOf("alice");
  const bob = identityOf("bob");
  const founder = operatorOf("founder");
  const next = operatorOf("founder's next", founder.clientId);
  const ulid = alice.peerId.slice("peer_".length);
  return {
    description:
      "An id is a prefix and a ULID in canonical form. Ids of peers, clients, rotations and clusters commit to a key: their last 16 characters are the first 80 bits of SHA-256(public key). Keys are base64url.",
    valid: ["peer", "clu", "svc", "lic", "cust", "cli", "rot"].map((prefix) => ({ prefix, id: `${prefix}_${ulid}` })),
    refused: [
      { name: "lower case", prefix: "peer", id: `peer_${ulid.toLowerCase()}` },
      { name: "another prefix", prefix: "peer", id: `svc_${ulid}` },
      { name: "no prefix", prefix: "peer", id: ulid },
      { name: "an upper-case prefix", prefix: "peer", id: `PEER_${ulid}` },
      { name: "a hyphen", prefix: "peer", id: `peer-${ulid}` },
      { name: "too short", prefix: "peer", id: `peer_${ulid.slice(1)}` },
      { name: "too long", prefix: "peer", id: `peer_${ulid}0` },
      { name: "beyond 48 bits of time", prefix: "peer", id: `peer_8${ulid.slice(1)}` },
      ...["I", "L", "O", "U"].map((letter) => ({
        name: `the letter ${letter}, which Crockford's base32 excludes`,
        prefix: "peer",
        id: `peer_${ulid.slice(0, 25)}${letter}`,
      })),
      { name: "trailing white space", prefix: "peer", id: `peer_${ulid}\n` },
      { name: "leading white space", prefix: "peer", id: ` peer_${ulid}` },
    ],
    peer_ids: [alice, bob].map(({ publicKey, peerId }) => ({
      public_key: base64urlFromBytes(publicKey),
      minted_at_ms: NOW - 86_400_000,
      id: peerId,
    })),
    committed: [
      { name: "its own key", id: alice.peerId, public_key: base64urlFromBytes(alice.publicKey), commits: true },
      {
        name: "its own key, minted at another time",
        id: peerIdFromKey(crypto, alice.publicKey, 0),
        public_key: base64urlFromBytes(alice.publicKey),
        commits: true,
      },
      { name: "another peer's key", id: alice.peerId, public_key: base64urlFromBytes(bob.publicKey), commits: false },
      ...[founder.keyId, clusterOf(founder)].map((id) => ({
        name: `the founder's key, ${id.slice(0, 3)}`,
        id,
        public_key: base64urlFromBytes(founder.publicKey),
        commits: true,
      })),
      { name: "a client's later key", id: next.keyId, public_key: base64urlFromBytes(next.publicKey), commits: true },
      {
        name: "a client's id and its later key",
        id: founder.clientId,
        public_key: base64urlFromBytes(next.publicKey),
        commits: false,
      },
    ],
  };
}
