import { shortNames } from "@arctic/controlplane";
import { Flags } from "@oclif/core";
import { confirm } from "../../host/prompt.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { warnOfDnsClients } from "../../session/losses.ts";
import { clientOfTarget } from "../../session/target.ts";
import { fields } from "../../view/table.ts";

export default class NamesResolver extends ClusterCommand {
  static override summary = "Show a gateway's resolver, or turn it on or off.";
  static override description =
    "The cluster's first name starts every gateway's resolver. It then runs until you turn it off, even without names. Choose the gateway with --peer.";
  static override examples = ["arctic names resolver --peer lyon", "arctic names resolver --peer lyon --off"];
  static override flags = {
    on: Flags.boolean({ summary: "Start it, even if the cluster has no names.", exclusive: ["off"] }),
    off: Flags.boolean({ summary: "Stop it, after listing the clients that still use it." }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(NamesResolver);
    const client = await clientOfTarget(await this.connect(flags), flags);
    if (flags.on || flags.off) {
      const is_off = flags.off === true;
      if (is_off && (await warnOfDnsClients(client))) await confirm("Turn the resolver off?", flags);
      await client.putResolver({ is_off });
      return this.print(flags, { is_off }, () => `The resolver is ${is_off ? "off" : "on"}.`);
    }
    const resolver = await client.getResolver();
    const { is_off, is_running, upstreams, clients } = resolver;
    this.print(flags, resolver, () =>
      fields([
        ["state", is_running ? "running" : is_off ? "turned off" : "not running"],
        ["upstreams", upstreams.join(", ") || "none"],
        ["clients", shortNames(clients) || "none"],
      ]),
    );
  }
}
