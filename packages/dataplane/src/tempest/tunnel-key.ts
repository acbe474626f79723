import { createPrivateKey, createPublicKey, generateKeyPairSync } from "node:crypto";
import { chmod, lstat, readFile, writeFile } from "node:fs/promises";
import { clamped } from "./wireguard.ts";

export interface TunnelKey {
  /** 32 bytes, clamped as for X25519. WireGuard reports keys in this form. */
  readonly privateKey: Uint8Array;
  /** Base64url. */
  readonly publicKey: string;
}

/** Reads the WireGuard key, or creates it: 32 bytes of X25519, base64url, mode 0600. */
export async function loadTunnelKey(path: string): Promise<TunnelKey> {
  const text = (await readKeyFile(path)) ?? (await createKeyFile(path));
  const privateKey = Buffer.from(text, "base64url");
  if (privateKey.length !== 32) {
    throw new Error(`${path} contains no tunnel key: remove it, and the data plane creates and announces a new one`);
  }
  return { privateKey: clamped(privateKey), publicKey: publicKeyOf(privateKey) };
}

/** Whether the key file exists. */
export async function hasTunnelKey(path: string): Promise<boolean> {
  return (await lstat(path).catch(() => undefined)) !== undefined;
}

async function readKeyFile(path: string): Promise<string | undefined> {
  const found = await lstat(path).catch(() => undefined);
  if (found === undefined) return undefined;
  if (!found.isFile()) throw new Error(`${path} is not a regular file: the tunnel key must not be a symbolic link`);
  if ((found.mode & 0o077) !== 0) throw new Error(`${path} can be read by others: chmod 600 ${path}`);
  return (await readFile(path, "utf8")).trim();
}

async function createKeyFile(path: string): Promise<string> {
  const { d } = generateKeyPairSync("x25519").privateKey.export({ format: "jwk" });
  if (d === undefined) throw new Error("X25519 gave no private key");
  await writeFile(path, `${d}\n`, { flag: "wx", mode: 0o600, flush: true });
  await chmod(path, 0o600);
  return d;
}

/** RFC 8410: an X25519 key in PKCS #8 is a fixed header and 32 bytes. */
function publicKeyOf(privateKey: Buffer): string {
  const der = Buffer.concat([Buffer.from("302e020100300506032b656e04220420", "hex"), privateKey]);
  const { x } = createPublicKey(createPrivateKey({ key: der, format: "der", type: "pkcs8" })).export({ format: "jwk" });
  if (x === undefined) throw new Error("X25519 gave no public key");
  return x;
}
