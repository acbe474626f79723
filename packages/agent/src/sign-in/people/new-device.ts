/** Checks the key of a device that a person enrols, and chooses its address. */
import { createPublicKey, diffieHellman, generateKeyPairSync, randomInt } from "node:crypto";
import { reservedAddresses } from "@arctic/controlplane";
import { deviceServiceOf } from "@arctic/controlplane/agent";
import { type Delegation, freeAddress } from "@arctic/core/access";
import { type Cidr, isInCidr, parseAddress, parseCidr } from "@arctic/core/cidr";
import { ENROLMENTS, peopleIn } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { SignInRefusal } from "../refusal.ts";

/** Throws SignInRefusal unless this is a WireGuard public key in base64url that is neither in use nor revoked. */
export function checkNewKey(peer: LocalPeer, key: unknown): asserts key is string {
  if (typeof key !== "string" || !/^[\w-]{42}[AEIMQUYcgkosw048]$/.test(key) || hasSmallOrder(key))
    throw new SignInRefusal("key_invalid", "the public key is not an X25519 key in base64url");
  if (peer.policy.hasEnded(key)) throw new SignInRefusal("key_taken", `the key ${key} is revoked`);
  const gateways = [peer.identity, ...peer.otherMembers()].flatMap(
    ({ peerId }) => deviceServiceOf(peer.bodyOf(peerId)) ?? [],
  );
  if ([...knownDevices(peer), ...gateways].some(({ public_key }) => public_key === key))
    throw new SignInRefusal("key_taken", `the key ${key} is in use`);
}

/** Returns an unused address in the delegation's range. Throws SignInRefusal if there is none. */
export function newAddress(peer: LocalPeer, { range, gateways }: Delegation): string {
  const unchanged = { networks: [], devices: [], rules: [], servers: [], domains: [], reportedLans: [] };
  const reserved = reservedAddresses({ present: peer.policy, ...unchanged });
  const taken = new Set([...knownDevices(peer).map(({ address }) => address), ...reserved]);
  const share = { rank: gateways.findIndex(({ peer_id }) => peer_id === peer.identity.peerId), of: gateways.length };
  const address = freeAddress(parseCidr(range) as Cidr, taken, share, randomInt(2 ** 32));
  if (address === undefined) throw new SignInRefusal("gateway_full", `the range ${range} has no free address`);
  return address;
}

export function isInRange(address: string, { range }: Delegation): boolean {
  const parsed = parseAddress(address);
  return parsed !== undefined && isInCidr(parseCidr(range) as Cidr, parsed);
}

/** Includes the enrolled devices that have no effect at present, such as those of a blocked person. */
function knownDevices({ policy, node }: LocalPeer): { readonly public_key: string; readonly address: string }[] {
  const listed = new Set<string>(policy.delegation?.gateways.map(({ peer_id }) => peer_id));
  const records = node.registry.live(ENROLMENTS).filter(({ owner }) => listed.has(owner));
  const people = records.flatMap((record) => peopleIn(record)?.people ?? []);
  return [...policy.devices, ...people.flatMap(({ devices }) => devices)];
}

/** No handshake is possible with such a key (RFC 7748 section 6.1). */
function hasSmallOrder(key: string): boolean {
  try {
    const publicKey = createPublicKey({ format: "jwk", key: { kty: "OKP", crv: "X25519", x: key } });
    diffieHellman({ publicKey, privateKey: generateKeyPairSync("x25519").privateKey });
    return false;
  } catch {
    return true;
  }
}
