import { namesTable } from "../../names/view.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { cacheNames } from "../../session/name-cache.ts";

const NO_NAMES =
  "The cluster has no named server and no forwarded domain, so the gateways run no resolver. To name a server: arctic names add NAME ADDRESS";

export default class NamesList extends ClusterCommand {
  static override summary = "List the named servers, the forwarded domains, and the names of gateways and devices.";
  static override description =
    "In a network with --as, the list has the mapped addresses. With --json, it also has the addresses of the resolvers.";
  static override examples = ["arctic names list"];

  async run(): Promise<void> {
    const { flags } = await this.parse(NamesList);
    const session = await this.connect(flags);
    const { client } = session;
    const { cluster_domain, resolvers } = await client.listNames({ limit: 1 });
    const [names, domains] = await Promise.all([client.allNames(), client.allDomains()]);
    const servers = names.filter(({ type }) => type === "server");
    cacheNames(session, { dnsNames: [...servers, ...domains] });
    const isOff = resolvers.length + servers.length + domains.length === 0;
    this.print(flags, { cluster_domain, resolvers, names, domains }, (paint) =>
      isOff ? NO_NAMES : namesTable(names, domains, paint),
    );
  }
}
