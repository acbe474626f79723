import { base64urlFromBytes, bytesFromBase64url, type Crypto, type Identity } from "@arctic/core";
import { createSecretFile, readSecretFile, removeFile, renameFile } from "../../base/host/secret-file.ts";
import type { LocalMetadata } from "../store/store.ts";
import { peerKeyPath } from "./agent-files.ts";

/**
 * Writes the peer's private key, 32 bytes (RFC 8032 seed) in base64url, to `peer.key.new`. The bootstrap then commits
 * the database and renames the file to `peer.key`, so it is atomic even if the agent is killed.
 */
export function preparePeerKey(stateDir: string, secretKey: Uint8Array): void {
  if (readSecretFile(peerKeyPath(stateDir)) !== undefined) throw new Error(`${peerKeyPath(stateDir)} already exists`);
  removeFile(pendingPath(stateDir));
  createSecretFile(pendingPath(stateDir), base64urlFromBytes(secretKey));
}

export function commitPeerKey(stateDir: string): void {
  renameFile(pendingPath(stateDir), peerKeyPath(stateDir));
}

export function discardPreparedKey(stateDir: string): void {
  removeFile(pendingPath(stateDir));
}

/**
 * Loads the stored identity, or returns `undefined` on a host that was never bootstrapped. Finishes an interrupted bootstrap,
 * or cleans up after it. Throws if the key does not belong to the database. A key is never replaced silently.
 */
export function loadIdentity(
  stateDir: string,
  metadata: LocalMetadata | undefined,
  crypto: Crypto,
): Identity | undefined {
  const path = peerKeyPath(stateDir);
  if (metadata === undefined) {
    if (readSecretFile(path) !== undefined) {
      throw new Error(
        `${path} exists, but the database contains no peer: restore this peer's database, or move the key away to start again`,
      );
    }
    discardPreparedKey(stateDir);
    return undefined;
  }
  if (readSecretFile(path) === undefined && readSecretFile(pendingPath(stateDir)) !== undefined)
    commitPeerKey(stateDir);
  const text = readSecretFile(path);
  if (text === undefined)
    throw new Error(`${path} is missing: restore it, because the peer ${metadata.peer_id} cannot run without its key`);
  discardPreparedKey(stateDir);
  const secretKey = bytesFromBase64url(text);
  if (secretKey?.length !== 32) throw new Error(`${path} does not contain a key (32 bytes in base64url)`);
  const publicKey = crypto.publicKeyOf(secretKey);
  if (base64urlFromBytes(publicKey) !== metadata.public_key) {
    throw new Error(`${path} is not the key of the peer ${metadata.peer_id}: restore the right one`);
  }
  return { peerId: metadata.peer_id, publicKey, secretKey };
}

function pendingPath(stateDir: string): string {
  return `${peerKeyPath(stateDir)}.new`;
}
