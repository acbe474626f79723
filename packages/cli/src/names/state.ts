/** Reads what the commands for names need to know, and reports the effects of their changes. */
import type { Client, ClusterDomain, Device, Domain, Server } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import type { PolicyLists } from "@arctic/controlplane";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

const RESOLVERS_SHOWN = 4;

export interface NamesState {
  readonly devices: readonly Device[];
  readonly servers: readonly Server[];
  readonly domains: readonly Domain[];
  readonly clusterDomain: ClusterDomain;
}

export async function readNamesState(client: Client): Promise<NamesState> {
  const [clusterDomain, servers, domains, devices] = await Promise.all([
    client.getClusterDomain(),
    client.allServers(),
    client.allDomains(),
    client.allDevicesWithEnrolled(),
  ]);
  return { clusterDomain, servers, domains, devices };
}

/** Warns of the gateways that have no resolver. After the cluster's first name, also says where clients ask. */
export async function reportResolvers(client: Client, before: Pick<PolicyLists, "servers" | "domains">): Promise<void> {
  if (!before.servers?.length && !before.domains?.length) {
    const { resolvers } = await client.listNames({ limit: 1 });
    const places = resolvers.flatMap(({ name, addresses: [first] }) => (first ? `${first} (${name})` : []));
    const more = places.length - RESOLVERS_SHOWN;
    const list = places.slice(0, RESOLVERS_SHOWN).join(", ") + (more > 0 ? `, and ${countText(more, "other")}` : "");
    say(oneLine(`Each gateway now answers DNS on port 53 of its addresses in its LANs${list && `: ${list}`}.`));
    say("Make it the DNS server of its site's clients, or let their present DNS server forward to it.");
  }
}
