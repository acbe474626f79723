import { networkState, rulesOfNetwork } from "@arctic/controlplane";
import * as Args from "@oclif/core/args";
import { pickNetwork } from "../../access/changes.ts";
import { routerRoutesOf, routerRoutesText } from "../../access/router-routes.ts";
import { gatewaysText, problemText, rulesTable } from "../../access/view.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { fields } from "../../view/table.ts";

export default class NetworksGet extends ClusterCommand {
  static override summary = "Show a network, and the rules that apply to it.";
  static override description =
    "If its gateway is not the LAN's router, this also lists the routes that the router needs.";
  static override examples = ["arctic networks get hq"];
  static override args = {
    network: Args.string({ required: true, ignoreStdin: true, description: "Name or CIDR of the network." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(NetworksGet);
    const { client } = await this.connect(flags);
    const [peers, networks, all] = await Promise.all([client.allPeers(), client.allNetworks(), client.allRules()]);
    const network = pickNetwork(networks, args.network);
    const rules = rulesOfNetwork(network.name, { networks, rules: all, servers: await client.allServers() });
    const router_routes = await routerRoutesOf(client, network);
    this.print(flags, { ...network, rules, router_routes }, (paint) => {
      const head = fields([
        ["name", network.name],
        ["first name", network.first_name],
        ["description", network.description],
        ["addresses", network.cidr],
        ["own address", network.own_address ? "yes" : undefined],
        ["known to others as", network.as],
        ["gateways", gatewaysText(network, peers)],
        ["groups", network.groups.join(",")],
        ["masquerade", network.masquerade ? "yes" : "no"],
        ["state", networkState(network, peers).replace("unknown", "no rule connects it to another site")],
        ["problem", problemText(network)],
        ["changed", `${network.changed_at} by ${network.changed_by}`],
      ]);
      const applying = rules.length === 0 ? "No rule applies to it." : rulesTable(rules, paint);
      return [head, applying, ...(router_routes?.length ? [routerRoutesText(router_routes)] : [])].join("\n\n");
    });
  }
}
