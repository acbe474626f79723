import { messageOf } from "@arctic/core/internal/base";
import type { Interfaces } from "@oclif/core";
import * as Flags from "@oclif/core/flags";
import { currentCluster, withCluster } from "../config/config.ts";
import { configPathOf, readConfig, requireWritable, writeConfig } from "../config/config-file.ts";
import { EXIT, Failure, usageFailure } from "../host/failure.ts";
import { confirm } from "../host/prompt.ts";
import { readLicense } from "../license/license-file.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { type BootstrapResult, bootstrapHost, licenseKeyFlag, licenseKeyPath } from "../session/bootstrap.ts";
import { boundTo } from "../session/clients.ts";
import { warnOfLostConfiguration } from "../session/losses.ts";
import { givenAuth, givenTrust, timeoutMsOf } from "../session/session.ts";
import { say } from "../view/output.ts";
import { clientSecretText, rescueSecret } from "../view/rescue-secret.ts";
import { fields } from "../view/table.ts";

type BootstrapFlags = Interfaces.InferredFlags<typeof BootstrapCommand.flags & typeof ClusterCommand.baseFlags>;

export default class BootstrapCommand extends ClusterCommand {
  static override summary = "Create a cluster on a host, with your own license.";
  static override description =
    "The host becomes the first peer of a new cluster. The configuration stores the cluster, the secret of its credential and the " +
    "fingerprint of the agent's certificate. To let the host join an existing cluster instead, specify a peer of that cluster with " +
    "--accept-key. Within one hour, run arctic peers add there. --reopen does the same for a host that is a peer already, and first lists " +
    "the networks, devices and rules that its cluster would lose.";
  static override examples = [
    "arctic bootstrap --url https://10.0.0.1:8080 --license-file license.json --name alpha",
    "arctic bootstrap --url https://10.0.0.2:8080 --license-file license.json --name beta --accept-key KEY",
    "arctic bootstrap --reopen --url https://10.0.0.2:8080 --accept-key KEY",
  ];
  static override flags = {
    "license-file": Flags.string({
      exactlyOne: ["license-file", "reopen"],
      helpValue: "FILE",
      summary: "License file.",
    }),
    "license-key": licenseKeyFlag,
    reopen: Flags.boolean({
      exclusive: ["name", "description"],
      summary: "Allow another cluster to add an existing peer within one hour. Needs --accept-key or --accept-anybody.",
    }),
    name: Flags.string({ helpValue: "NAME", summary: "Name of the peer. Default: the agent chooses one." }),
    description: Flags.string({ helpValue: "TEXT", summary: "Description of the peer." }),
    "accept-key": Flags.string({
      helpValue: "KEY",
      summary: "Public key of the peer that may add this host. On that peer, arctic cluster identity shows it.",
    }),
    "accept-anybody": Flags.boolean({
      exclusive: ["accept-key"],
      summary:
        "Allow any cluster to add this host within one hour. Anyone who can reach the host and has a license of the same " +
        "customer can then control it.",
    }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(BootstrapCommand);
    await (flags["license-file"] === undefined ? this.#reopen(flags) : this.#bootstrap(flags, flags["license-file"]));
  }

  async #reopen(flags: BootstrapFlags): Promise<void> {
    const accepted = acceptedBy(flags);
    if (Object.keys(accepted).length === 0)
      throw usageFailure(
        "--reopen needs the cluster that may add the peer.",
        "Add --accept-key KEY, with the public key of a peer in that cluster. arctic cluster identity shows it there.",
      );
    const session = await this.connect(flags, "no_failover");
    const { peer_id } = await session.client.getIdentity();
    const client = boundTo(peer_id, session);
    const isCostly = await warnOfLostConfiguration(client, peer_id, "when another cluster adds this host");
    // Scripts get only the warning: opening the host loses nothing yet.
    if (isCostly && process.stdin.isTTY) await confirm("Open the host to another cluster?", flags);
    const reply = await client.reopen(accepted);
    this.print(flags, reply, () => fields([["open until", reply.open_until]]));
    say(nextStep(flags, client.currentEndpoint()));
  }

  async #bootstrap(flags: BootstrapFlags, licenseFile: string): Promise<void> {
    const { url } = flags;
    if (url === undefined)
      throw usageFailure(
        "--url is missing: it specifies the host to bootstrap.",
        "For example: --url https://10.0.0.1:8080",
      );
    const license = readLicense(licenseFile);
    const path = configPathOf(flags);
    const config = readConfig(path);
    requireWritable(path);
    const founded = await bootstrapHost({
      url,
      body: { license, name: flags.name, description: flags.description, ...acceptedBy(flags) },
      licenseKeyPath: licenseKeyPath(flags["license-key"], licenseFile),
      trust: givenTrust(flags),
      auth: givenAuth(flags) ?? { type: "none" },
      timeoutMs: timeoutMsOf(flags, config),
    });
    const isCurrent = save(path, founded, flags);
    const { reply } = founded;
    const { client_secret: _secret, ...shown } = reply;
    this.print(flags, { ...shown, config: path }, () =>
      fields([
        ["peer", reply.peer_id],
        ["public key", reply.peer_public_key],
        ["cluster", `${reply.cluster_id}${isCurrent ? " (now the current cluster)" : ""}`],
        ["client", `${reply.client_id} (secret saved in ${path})`],
        ["license", `${reply.license_id}, until ${reply.expires_at}`],
        ["limits", `${reply.max_nodes} nodes, ${reply.max_services} services`],
        ["certificate", `SHA-256 ${reply.tls_fingerprint}`],
      ]),
    );
    say(nextStep(flags, url));
  }
}

/**
 * Saves the new cluster and makes it current, unless the host will join another cluster and a current cluster exists.
 * Returns true if the new cluster is now current.
 */
function save(path: string, { cluster }: BootstrapResult, flags: BootstrapFlags): boolean {
  try {
    const config = readConfig(path);
    const isJoining = Object.keys(acceptedBy(flags)).length > 0;
    const isCurrent = !isJoining || currentCluster(config) === undefined;
    writeConfig(path, withCluster(config, cluster, isCurrent ? "make_current" : "leave_current"));
    return isCurrent;
  } catch (error) {
    throw new Failure(
      EXIT.configuration,
      "SECRET_NOT_SAVED",
      `the host is bootstrapped, but the secret could not be saved in ${path}.`,
      {
        next: `${messageOf(error)} ${rescueSecret(clientSecretText(cluster))} Use it, or correct the problem and create the cluster again: arctic cluster init --force, with --url and --recovery-token-file.`,
      },
    );
  }
}

function acceptedBy(flags: BootstrapFlags) {
  if (flags["accept-anybody"]) return { accept_anybody: true as const };
  return flags["accept-key"] === undefined ? {} : { accept_key: flags["accept-key"] };
}

/** Returns instructions for adding the host to another cluster. */
function nextStep(flags: BootstrapFlags, url: string): string {
  const add = `arctic peers add ${url.replace(/^https:\/\//, "")}`;
  if (flags["accept-anybody"])
    return `For one hour, anyone with a license of the same customer can add this host to a cluster. Add it now: ${add}`;
  if (flags["accept-key"] !== undefined)
    return `The peer with the key ${flags["accept-key"]} can add this host within one hour: ${add}`;
  return `This host is the first peer of a new cluster. To add it to an existing cluster instead: arctic bootstrap --reopen --url ${url} --accept-key KEY`;
}
