import { X509Certificate } from "node:crypto";
import { accessSync, constants, existsSync } from "node:fs";
import { dirname, join } from "node:path";
import { type Client, type ClusterIdentity, ConnectionError, TlsMismatchError } from "@arctic/client";
import { EXIT, Failure } from "../host/failure.ts";
import { readPrivate } from "../host/files.ts";
import { identityOf, openClient, pinned } from "./clients.ts";
import { readLocalSettings } from "./local-settings.ts";

/** The agent on this host. Root calls it with the recovery token and the certificate from its state directory. */
export interface LocalAgent {
  readonly client: Client;
  readonly url: string;
  readonly tlsFingerprint: string;
  /** A secret of this host that does not change. */
  readonly hostKey: Uint8Array;
  /** Absent if the host is not bootstrapped. */
  readonly identity: ClusterIdentity | undefined;
}

interface LocalFlags {
  readonly url?: string | undefined;
  readonly "recovery-token-file"?: string | undefined;
  readonly timeout?: number | undefined;
}

interface LocalAccess {
  readonly url: string;
  readonly token: string;
  /** The agent's certificate and its key. */
  readonly tls: string;
  /** True while the agent is on hold after a restore. */
  readonly isRestored: boolean;
  readonly tlsFingerprint: string;
}

/**
 * Returns the address and secrets with which root calls this host's agent. Returns `undefined` for other users, or if
 * no agent has ever run here.
 */
export function localAccess(flags: LocalFlags): LocalAccess | undefined {
  try {
    return readAccess(flags);
  } catch (error) {
    if (error instanceof Failure) return undefined;
    throw error;
  }
}

function readAccess(flags: LocalFlags): LocalAccess {
  const settings = readLocalSettings();
  const tokenFile = flags["recovery-token-file"] ?? join(settings.stateDir, "recovery.token");
  const token = readState(tokenFile).trim();
  const tls = readState(join(dirname(tokenFile), "tls.pem"));
  const tlsFingerprint = new X509Certificate(tls).fingerprint256.replaceAll(":", "").toLowerCase();
  const isRestored = existsSync(join(dirname(tokenFile), "restored.json"));
  return { url: flags.url ?? settings.url, token, tls, tlsFingerprint, isRestored };
}

/** Connects to this host's agent. If the agent does not answer, throws a Failure that says how to fix that. */
export async function openLocalAgent(flags: LocalFlags): Promise<LocalAgent> {
  const { url, token, tls, tlsFingerprint } = readAccess(flags);
  const client = openClient({
    endpoints: [url],
    trust: pinned(tlsFingerprint),
    auth: { type: "recovery", token },
    ...(flags.timeout === undefined ? {} : { timeoutMs: flags.timeout * 1000 }),
  });
  try {
    const identity = await identityOf(client);
    return { client, url, tlsFingerprint, hostKey: Buffer.from(tls), identity };
  } catch (error) {
    throw failureOf(error, url);
  }
}

/** Throws a Failure if this host's peer left its cluster, or was removed from it. Its id cannot be used again. */
export async function requireNotRemoved({ client }: Pick<LocalAgent, "client">): Promise<void> {
  const { standing, cluster_id } = await client.getStatus();
  if (standing !== "left" && standing !== "revoked") return;
  const how = standing === "left" ? "left" : "was removed from";
  throw new Failure(EXIT.general, "PEER_ENDED", `this host ${how} the cluster ${cluster_id}. Nothing was changed.`, {
    next: `To start over as another peer, delete the old one's keys and records, then run the same command again: ${RESET_COMMAND}`,
  });
}

/** Commands that delete this host's peer. */
export const RESET_COMMAND =
  "systemctl stop arctic-agent arctic-dataplane; arctic-dataplane --cleanup; rm -r /var/lib/arctic/agent /var/lib/arctic/dataplane; systemctl start arctic-dataplane arctic-agent";

/** Reads a file of the agent's state directory, which only the agent and root may open. */
function readState(path: string): string {
  try {
    accessSync(path, constants.R_OK);
  } catch (error) {
    if (error instanceof Error && "code" in error && error.code === "EACCES")
      throw new Failure(EXIT.authentication, "NOT_ROOT", `only root may do this: ${path} cannot be read.`, {
        next: "Run the same command with sudo.",
      });
    throw new Failure(EXIT.connection, "NO_AGENT", `arctic-agent never ran on this host: ${path} does not exist.`, {
      next: "Start it: systemctl enable --now arctic-agent. If its state is elsewhere, specify the token file with --recovery-token-file.",
    });
  }
  return readPrivate(path, "the agent's file") ?? "";
}

function failureOf(error: unknown, url: string): unknown {
  if (error instanceof ConnectionError && error.errno === "ECONNREFUSED")
    return new Failure(EXIT.connection, "NO_AGENT", `no agent answers at ${url}.`, {
      next: "Start it: systemctl start arctic-agent. journalctl -u arctic-agent says why it stopped. If /etc/arctic/agent.yaml does not have its port, specify it with --url.",
    });
  if (error instanceof ConnectionError || error instanceof TlsMismatchError)
    return new Failure(EXIT.connection, "PORT_TAKEN", `another program answers at ${url}, not this host's agent.`, {
      next: "ss -ltnp shows which program. Stop it, or set api_port in /etc/arctic/agent.yaml; then restart arctic-agent.",
    });
  return error;
}
