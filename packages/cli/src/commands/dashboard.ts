import { isLoopbackHost, parseEndpoint } from "@arctic/client";
import * as Flags from "@oclif/core/flags";
import { fingerprintsOf } from "../config/config.ts";
import { configFailure } from "../host/failure.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";

export default class Dashboard extends ClusterCommand {
  static override summary = "Print a link that opens the dashboard in your browser, signed in.";
  static override description =
    "Every agent serves the dashboard. The link works once, within 5 minutes, and signs one browser in for 12 hours. The agent gets " +
    "your credential's secret and keeps it in memory, so choose an agent that you trust with --url. The browser warns about the agent's " +
    "certificate, which no public authority has signed.";
  static override examples = ["arctic dashboard", "arctic dashboard --read-only --url https://10.0.0.1:8080"];
  static override flags = {
    "read-only": Flags.boolean({ summary: "Give the browser read-only access." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Dashboard);
    const { client, auth, cluster } = await this.connect(flags);
    if (auth.type !== "credentials") {
      throw configFailure(
        "signing in to the dashboard needs a credential's secret.",
        "Run this without a token where the credential is configured, usually on the host where arctic init ran.",
      );
    }
    const link = await client.createDashboardLink(flags["read-only"]);
    const fingerprints = cluster === undefined ? [] : fingerprintsOf(cluster);
    this.print(flags, link, () => [link.url, ...hintsFor(link.url, fingerprints)].join("\n"));
  }
}

/** Returns instructions for opening the link. */
function hintsFor(url: string, fingerprints: readonly string[]): string[] {
  const { host, port, isTls } = parseEndpoint(new URL(url).origin);
  const code = new URL(url).hash;
  return [
    ...(isTls && fingerprints.length === 1
      ? [`The browser warns about the certificate. Its SHA-256 fingerprint must be ${fingerprints[0]}`]
      : []),
    ...(isLoopbackHost(host)
      ? [`From another machine: ssh -L ${port}:127.0.0.1:${port} THIS_HOST, then open http://127.0.0.1:${port}/${code}`]
      : []),
  ];
}
