import { DEFAULT_CLUSTER_DOMAIN } from "@arctic/core/access";
import { readDnsName } from "@arctic/core/internal";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { argReadBy } from "../../oclif/read-flags.ts";
import { say } from "../../view/output.ts";

export default class NamesDomain extends PolicyCommand {
  static override summary = "Show or set the DNS domain of servers, devices and gateways.";
  static override description =
    `The default is ${DEFAULT_CLUSTER_DOMAIN}. The gateways answer for the whole domain themselves, so choose one that has no other names.`;
  static override examples = ["arctic names domain", "arctic names domain vpn.example.com"];
  static override args = {
    domain: argReadBy("the domain", readDnsName)({ ignoreStdin: true, description: "The new domain." }),
  };
  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(NamesDomain);
    const { client } = await this.connect(flags);
    const before = await client.getClusterDomain();
    if (args.domain === undefined) return this.print(flags, before, () => before.domain);
    if (!(await this.mayChange(client, [{ type: "cluster_domain", value: { domain: args.domain } }], flags))) return;
    await this.watchDeviceFiles(client);
    const after = await client.ifMatch(before.etag).putClusterDomain(args.domain);
    this.print(flags, after, () => after.domain);
    if (after.domain !== before.domain)
      say(`Names under ${before.domain} no longer resolve. Update the DNS servers that forward it to the gateways.`);
  }
}
