import { createHash, X509Certificate } from "node:crypto";
import { ConnectionError, fetchCertificate, type Peer } from "@arctic/client";
import { askMembers } from "../../diagnosis/ask-members.ts";
import { EXIT } from "../../host/failure.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { timeoutMsOf } from "../../session/session.ts";
import { say } from "../../view/output.ts";

export default class ClusterCertificates extends ClusterCommand {
  static override summary = "Print the certificates of all agents, for programs that do not know the cluster.";
  static override description =
    "Each certificate is compared with the signed record of its peer. Prometheus, curl and others can verify the agents with the output " +
    "as their CA file, under the name arctic-agent or the host's own names and addresses.";
  static override examples = ["arctic cluster certificates > ca.pem"];

  async run(): Promise<void> {
    const { flags } = await this.parse(ClusterCertificates);
    const { client, config } = await this.connect(flags);
    const timeoutMs = Math.min(timeoutMsOf(flags, config), 5_000);
    const replies = await askMembers(client, await client.allPeers(), async (member, { is_down }) =>
      is_down ? undefined : (await member.getCertificate()).certificate,
    );
    const found = await Promise.all(
      replies.map(async ({ peer, ...reply }) => {
        const relayed = reply.type === "answer" ? verified(reply.value ?? "", peer) : undefined;
        return { name: peer.name, certificate: relayed ?? (await certificateOf(peer, timeoutMs)) };
      }),
    );
    this.print(flags, { certificates: found }, () =>
      found
        .flatMap(({ name, certificate }) => (certificate === undefined ? [] : [`# ${name}`, certificate.trimEnd()]))
        .join("\n"),
    );
    const missing = found.filter(({ certificate }) => certificate === undefined).map(({ name }) => name);
    if (missing.length === 0) return;
    say(
      `No agent with the right certificate answered for ${missing.join(", ")}. See arctic health. A host behind NAT answers only with an operator's credential, and through upgraded agents.`,
    );
    process.exitCode = EXIT.partial;
  }
}

/** Encodes the certificate anew, so that a peer cannot append a second one to the CA file. */
function verified(pem: string, peer: Peer): string | undefined {
  try {
    const certificate = new X509Certificate(pem);
    const fingerprint = createHash("sha256").update(certificate.raw).digest("hex");
    return fingerprint === peer.tls_fingerprint ? certificate.toString() : undefined;
  } catch {
    return undefined;
  }
}

/**
 * Fetches the certificate that the peer's record names, as PEM. Returns `undefined` if none of the peer's addresses
 * presents it.
 */
async function certificateOf(peer: Peer, timeoutMs: number): Promise<string | undefined> {
  for (const address of new Set([peer.address, ...peer.addresses])) {
    if (address === undefined) continue;
    try {
      const { fingerprint, pem } = await fetchCertificate(address, timeoutMs);
      if (fingerprint === peer.tls_fingerprint) return pem;
    } catch (error) {
      if (!(error instanceof ConnectionError)) throw error;
    }
  }
  return undefined;
}
