import { ApiError } from "@arctic/client";
import { clientSecretOf, proofOf } from "@arctic/client/portable";
import { base64urlFromBytes } from "@arctic/core";
import * as Args from "@oclif/core/args";
import { unlessForbidden } from "../access/observe.ts";
import { configPathOf, readConfig, requireWritable } from "../config/config-file.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { readText } from "../host/files.ts";
import { confirm } from "../host/prompt.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { openClient, pinned } from "../session/clients.ts";
import { acceptTimeoutMsOf, timeoutMsOf } from "../session/session.ts";
import { saveClient, savePeers } from "../session/update-config.ts";
import { loginTicketFrom } from "../ticket/ticket.ts";
import { oneLine } from "../view/table.ts";

export default class Login extends ClusterCommand {
  static override summary = "Get your own credential for a cluster, with a ticket.";
  static override description =
    "Another operator prints the ticket with arctic credentials invite. This saves the credential and the cluster's peers in your " +
    "configuration, and makes the cluster the current one. It needs neither root nor an agent on this machine.";
  static override examples = ["arctic login arctic-login1:7Qk…", "arctic login - < ticket"];
  // A line-wrapped ticket can arrive as several arguments.
  static override strict = false;
  static override args = {
    ticket: Args.string({ required: true, ignoreStdin: true, description: "The ticket, or - to read it from stdin." }),
  };

  async run(): Promise<void> {
    const { args, argv, flags } = await this.parse(Login);
    // Hide the ticket, because other users on this machine can read a process's command line.
    process.title = "arctic login";
    const ticket = loginTicketFrom(args.ticket === "-" ? readText("-", "the ticket") : argv.join(" "));
    const { secret, clusterId: cluster_id, tlsFingerprint: tls_fingerprint } = ticket;
    const configPath = configPathOf(flags);
    const config = readConfig(configPath);
    const known = config.clusters[cluster_id];
    if (known !== undefined) {
      const question = `${configPath} has the credential ${known.client_id} for this cluster. Replace it? Its secret will be lost.`;
      await confirm(
        question,
        flags,
        "Add --yes to confirm, or choose another file with --config. The ticket is unused.",
      );
    }
    requireWritable(configPath);

    const client = openClient({
      endpoints: flags.url === undefined ? ticket.addresses : [flags.url],
      trust: pinned(tls_fingerprint),
      timeoutMs: timeoutMsOf(flags, config),
      acceptTimeoutMs: acceptTimeoutMsOf(flags, config),
    });
    const redeemed = await client.redeemLogin({ proof: base64urlFromBytes(proofOf(secret)) }).catch(explainInvalid);
    const { client_id, name, customer_id, peer_id } = redeemed;
    const endpoints = [client.currentEndpoint().replace("https://", "")];
    const peers = [{ peer_id, name: redeemed.peer_name, endpoints, tls_fingerprint }];
    const entry = { cluster_id, customer_id, default_peer: peer_id, peers };
    saveClient({ configPath }, entry, { client_id, client_secret: clientSecretOf(secret, redeemed.key_half) });

    const session = await this.connect({ ...flags, url: undefined });
    const members = await unlessForbidden(session.client.allPeers());
    if (members !== undefined) savePeers(session, members);
    this.print(flags, { client_id, name, cluster_id }, () =>
      oneLine(`Logged in to ${redeemed.peer_name}'s cluster as ${name}. The secret is in ${configPath}.`),
    );
  }
}

function explainInvalid(error: unknown): never {
  if (!(error instanceof ApiError && error.code === "NOT_FOUND")) throw error;
  throw new Failure(EXIT.general, "TICKET_USED", `${error.message}.`, {
    next: "Ask for a new one: arctic credentials invite --name NAME --role operator. If someone else may have used it, check arctic credentials list.",
  });
}
