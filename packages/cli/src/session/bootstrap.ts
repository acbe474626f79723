import { existsSync } from "node:fs";
import { dirname, join } from "node:path";
import {
  ApiError,
  type Bootstrap,
  type Bootstrapped,
  type ClientAuth,
  fetchTlsFingerprint,
  type Trust,
} from "@arctic/client";
import { nobleCrypto } from "@arctic/core";
import { signObject } from "@arctic/core/internal";
import * as Flags from "@oclif/core/flags";
import type { KnownCluster } from "../config/config.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { readRootKey } from "../license/root-key.ts";
import { openClient, pinned } from "./clients.ts";
import { checkedEndpoint } from "./session.ts";

export const licenseKeyFlag = Flags.string({
  helpValue: "FILE",
  summary:
    "Key that signed the license, which permits the bootstrap of another host. Default: root.key beside the license.",
});

/** Returns the path that the flag gives, or else its default if that file exists. */
export function licenseKeyPath(given: string | undefined, licenseFile: string): string | undefined {
  const beside = join(dirname(licenseFile), "root.key");
  return given ?? (existsSync(beside) ? beside : undefined);
}

export interface BootstrapRequest {
  /** The key is read only if the agent asks for a permit. */
  readonly licenseKeyPath: string | undefined;
  readonly url: string;
  readonly body: Bootstrap;
  /** How to verify the server. `undefined` trusts the certificate that it presents first. */
  readonly trust: Trust | undefined;
  readonly auth: ClientAuth;
  readonly timeoutMs: number;
}

export interface BootstrapResult {
  readonly reply: Bootstrapped;
  /** The entry for the configuration. */
  readonly cluster: KnownCluster;
}

/** Bootstraps a host. The reply holds the only copy of the credential's secret, so the caller must save it first. */
export async function bootstrapHost(request: BootstrapRequest): Promise<BootstrapResult> {
  const endpoint = checkedEndpoint(request.url);
  const shown = endpoint.isTls ? await fetchTlsFingerprint(endpoint.text, request.timeoutMs) : undefined;
  const trust = request.trust ?? (shown === undefined ? undefined : pinned(shown));
  const client = openClient({ endpoints: [endpoint.text], auth: request.auth, timeoutMs: request.timeoutMs, trust });
  const reply = await client.bootstrap(request.body).catch((error: unknown) => {
    const needsPermit = error instanceof ApiError && Object(error.details).needs_permit === true;
    if (!needsPermit || request.licenseKeyPath === undefined || shown === undefined) throw error;
    const { secretKey } = readRootKey(request.licenseKeyPath);
    const permit = signObject(nobleCrypto, "bootstrap", secretKey, { tls_fingerprint: shown });
    return client.bootstrap({ ...request.body, permit });
  });
  if (shown !== undefined && shown !== reply.tls_fingerprint) {
    throw new Failure(
      EXIT.authentication,
      "TLS_FINGERPRINT",
      `${endpoint.text} presented the certificate ${shown}, but the agent's certificate is ${reply.tls_fingerprint}.`,
      {
        next: "Someone may have intercepted the connection and the new credential's secret. Bootstrap the host again over another path.",
      },
    );
  }
  return { reply, cluster: clusterFrom(reply, request.body.name, endpoint.text) };
}

/** The configuration entry for a cluster of one peer. */
export function clusterFrom(reply: Bootstrapped, name: string | undefined, endpoint: string): KnownCluster {
  return {
    cluster_id: reply.cluster_id,
    customer_id: reply.customer_id,
    client_id: reply.client_id,
    client_secret: reply.client_secret,
    default_peer: reply.peer_id,
    peers: [
      {
        peer_id: reply.peer_id,
        name: name ?? reply.peer_id,
        endpoints: [endpoint.replace(/^https:\/\//, "")],
        tls_fingerprint: reply.tls_fingerprint,
        public_key: reply.peer_public_key,
      },
    ],
  };
}

/**
 * Adds advice to a `LICENSE_INVALID` error. A new host does not know the root of a license that `arctic init` signed,
 * and only the host's own root user can install that root.
 */
export function explainOwnLicense(error: unknown): never {
  if (!(error instanceof ApiError && error.code === "LICENSE_INVALID")) throw error;
  throw new Failure(EXIT.general, error.code, `${error.endpoint} does not accept the license: ${error.message}.`, {
    next:
      "If arctic init made the cluster, form it in the same way. On the first host: arctic init --name NAME --license-key FILE. " +
      "For each other host: arctic peers invite there, and arctic join TICKET --name NAME on that host. Then apply the file again.",
  });
}
