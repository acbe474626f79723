import { X509Certificate } from "node:crypto";
import { createTlsIdentity, fingerprintOf, type TlsIdentity } from "@arctic/dataplane";
import { readSecretFile, replaceSecretFile } from "../host/secret-file.ts";
import { tlsPath } from "./agent-files.ts";

/** Loads the agent's certificate and key from `tls.pem`, or creates them for the host's names and IP addresses. */
export function loadTlsIdentity(stateDir: string, names: readonly string[]): TlsIdentity {
  const path = tlsPath(stateDir);
  let stored = readSecretFile(path);
  if (stored === undefined) {
    const made = createTlsIdentity(names);
    stored = `${made.privateKey}${made.certificate}`.trimEnd();
    replaceSecretFile(path, stored);
  }
  const privateKey = /-----BEGIN PRIVATE KEY-----[\s\S]+?-----END PRIVATE KEY-----/.exec(stored)?.[0];
  const certificate = /-----BEGIN CERTIFICATE-----[\s\S]+?-----END CERTIFICATE-----/.exec(stored)?.[0];
  if (privateKey === undefined || certificate === undefined) {
    throw new Error(`${path} does not contain a key and a certificate: remove it, and the agent creates a new one`);
  }
  return { privateKey, certificate, tlsFingerprint: fingerprintOf(new X509Certificate(certificate).raw) };
}
