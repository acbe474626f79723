import { createPrivateKey, type KeyObject, X509Certificate } from "node:crypto";
import { constants } from "node:fs";
import { type FileHandle, mkdir, open, stat } from "node:fs/promises";
import path from "node:path";
import { writeAtomically } from "../../base/linux/atomic-file.ts";
import { createTlsIdentity, fingerprintOf, type TlsIdentity } from "../link/certificate.ts";

/**
 * Reads the identity from `stateDir`. The first start creates the folder (0700) and the identity. An existing identity
 * is not replaced.
 * @throws Error that names the file and the remedy if a file is missing, has the wrong mode or owner, is not a regular
 * file, or does not match the other file.
 */
export async function openLinkIdentity(stateDir: string): Promise<TlsIdentity> {
  await mkdir(stateDir, { recursive: true, mode: 0o700 });
  await checkFolder(stateDir);
  const keyPath = path.join(stateDir, "pegasus.key");
  const certificatePath = path.join(stateDir, "pegasus.crt");
  const privateKey = await readRegular(keyPath, 0o600);
  const certificate = await readRegular(certificatePath, 0o644);
  if (privateKey === undefined) {
    // The certificate is written first. A certificate without a key comes from an interrupted first start, and no peer
    // has seen it.
    const fresh = createTlsIdentity();
    await writeAtomically(certificatePath, fresh.certificate, 0o644, "replace");
    await writeAtomically(keyPath, fresh.privateKey, 0o600, "create");
    return fresh;
  }
  if (certificate === undefined) throw new Error(`${certificatePath} is missing; restore it, or remove ${keyPath} too`);
  return pairedIdentity(privateKey, certificate, keyPath, certificatePath);
}

function pairedIdentity(
  privateKey: string,
  certificate: string,
  keyPath: string,
  certificatePath: string,
): TlsIdentity {
  const parsed = parseCertificate(certificate, certificatePath);
  const belongs = parsed.checkPrivateKey(parsePrivateKey(privateKey, keyPath));
  if (!belongs) throw new Error(`${keyPath} is not the key of ${certificatePath}; restore the pair, or remove both`);
  return { privateKey, certificate, tlsFingerprint: fingerprintOf(parsed.raw) };
}

function parseCertificate(text: string, file: string): X509Certificate {
  try {
    return new X509Certificate(text);
  } catch {
    throw new Error(`${file} holds no certificate; restore it, or remove it and the key beside it`);
  }
}

function parsePrivateKey(text: string, file: string): KeyObject {
  try {
    return createPrivateKey(text);
  } catch {
    throw new Error(`${file} holds no private key; restore it, or remove it and the certificate beside it`);
  }
}

async function checkFolder(folder: string): Promise<void> {
  const { mode, uid } = await stat(folder);
  if ((mode & 0o077) !== 0)
    throw new Error(`${folder} is accessible to other users (${octal(mode)}); run: chmod 700 ${folder}`);
  if (uid !== process.getuid?.())
    throw new Error(`${folder} belongs to uid ${uid}; run: chown ${process.getuid?.()} ${folder}`);
}

/**
 * Reads a regular file that belongs to this user and has no more permissions than `mode`. Undefined if it does not
 * exist.
 */
async function readRegular(file: string, mode: number): Promise<string | undefined> {
  const handle = await openNoFollow(file);
  if (handle === undefined) return undefined;
  try {
    const found = await handle.stat();
    if (!found.isFile()) throw new Error(`${file} is not a regular file; remove it`);
    if (found.uid !== process.getuid?.())
      throw new Error(`${file} belongs to uid ${found.uid}; other users may have read it`);
    if ((found.mode & 0o777 & ~mode) !== 0) {
      throw new Error(`${file} has mode ${octal(found.mode)}; run: chmod ${octal(mode)} ${file}`);
    }
    return await handle.readFile("utf8");
  } finally {
    await handle.close();
  }
}

async function openNoFollow(file: string): Promise<FileHandle | undefined> {
  try {
    return await open(file, constants.O_RDONLY | constants.O_NOFOLLOW);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code === "ENOENT") return undefined;
    if (code === "ELOOP") throw new Error(`${file} is a symbolic link; replace it with a regular file`);
    throw error;
  }
}

function octal(mode: number): string {
  return (mode & 0o777).toString(8).padStart(3, "0");
}
