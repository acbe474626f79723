import { readSecretFile, replaceSecretFile } from "../host/secret-file.ts";
import { createTlsIdentity, fingerprintOf, type TlsIdentity } from "../transport/tls.ts";
import { tlsPath } from "./agent-files.ts";

/**
 * Loads the agent's certificate and key from `tls.pem`, or creates them. `serial` and `names` are for a new certificate, see
 * `createTlsIdentity`.
 */
export function loadTlsIdentity(stateDir: string, serial: Uint8Array, names: readonly string[]): TlsIdentity {
  const path = tlsPath(stateDir);
  const stored = readSecretFile(path);
  if (stored === undefined) {
    const made = createTlsIdentity(serial, names);
    replaceSecretFile(path, `${made.key}\n${made.certificate}`);
    return made;
  }
  const key = /-----BEGIN PRIVATE KEY-----[\s\S]+?-----END PRIVATE KEY-----/.exec(stored)?.[0];
  const certificate = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/.exec(stored)?.[0];
  if (key === undefined || certificate === undefined) {
    throw new Error(`${path} does not contain a key and a certificate: remove it, and the agent creates a new one`);
  }
  fingerprintOf(certificate);
  return { key, certificate };
}
