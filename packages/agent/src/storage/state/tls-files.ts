import { createPrivateKey, X509Certificate } from "node:crypto";
import { createTlsIdentity, fingerprintOf, type TlsIdentity } from "@arctic/dataplane";
import type { Log } from "../../base/host/log.ts";
import { readSecretFile, replaceSecretFile } from "../../base/host/secret-file.ts";
import { setAside, tlsPath } from "./agent-files.ts";

/** Loads the agent's certificate and key from `tls.pem`. If that is missing or damaged, creates them for the host's names and IP addresses. */
export function loadTlsIdentity(stateDir: string, names: readonly string[], log: Log): TlsIdentity {
  const path = tlsPath(stateDir);
  const text = readSecretFile(path);
  const stored = text === undefined ? undefined : identityIn(text);
  if (stored !== undefined) return stored;
  if (text !== undefined) setAside(path, "the agent has a new certificate: clients must trust it again", log);
  const made = createTlsIdentity(names);
  replaceSecretFile(path, `${made.privateKey}${made.certificate}`.trimEnd());
  return made;
}

function identityIn(text: string): TlsIdentity | undefined {
  const privateKey = /-----BEGIN PRIVATE KEY-----[\s\S]+?-----END PRIVATE KEY-----/.exec(text)?.[0] ?? "";
  const certificate = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/.exec(text)?.[0] ?? "";
  try {
    const parsed = new X509Certificate(certificate);
    if (!parsed.checkPrivateKey(createPrivateKey(privateKey))) return undefined;
    return { privateKey, certificate, tlsFingerprint: fingerprintOf(parsed.raw) };
  } catch {
    return undefined;
  }
}
