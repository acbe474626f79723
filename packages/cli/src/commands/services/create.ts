import type { Peer, Service } from "@arctic/client";
import * as Flags from "@oclif/core/flags";
import { dryRunFlags, sayServiceEffects } from "../../access/preview.ts";
import { routeFlags, routeFrom } from "../../flags/route-flags.ts";
import { serviceFieldsFrom, serviceFlags } from "../../flags/service-flags.ts";
import { undoFlags } from "../../history/undo.ts";
import { usageFailure } from "../../host/failure.ts";
import { outputFormat } from "../../oclif/base-command.ts";
import { ClusterCommand } from "../../oclif/cluster-command.ts";
import { pickPeer, warnOfNamesakes } from "../../session/pick.ts";
import type { ClusterSession, SessionFlags } from "../../session/session.ts";
import { targetOf } from "../../session/target.ts";
import { say } from "../../view/output.ts";
import { namesOf, serviceText } from "../../view/services.ts";

export default class ServicesCreate extends ClusterCommand {
  static override summary = "Create a service.";
  static override description =
    "A service carries traffic from its source peer to its target peer. Its routes select the traffic: --source-cidr and " +
    "--dest-cidr create the first one, and arctic routes add creates more. With --requires-interface the service also has its own " +
    "address in the source peer's LAN, and carries everything that clients send through that address as their gateway. The default " +
    "name comes from the target peer, such as to-gamma.";
  static override examples = [
    "arctic services create --target-peer gamma --dest-cidr 192.168.3.0/24",
    "arctic services create --source-peer alpha --target-peer gamma --requires-interface --desired-ipv4 10.0.0.9/24 --fully-transparent --name web",
  ];
  static override flags = {
    "target-peer": Flags.string({
      required: true,
      helpValue: "PEER",
      summary: "Name or id of the peer where the traffic leaves.",
    }),
    "source-peer": Flags.string({
      helpValue: "PEER",
      summary: "Name or id of the peer where the traffic enters. Default: the answering peer.",
    }),
    ...routeFlags,
    ...serviceFlags,
    ...dryRunFlags,
    ...undoFlags,
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(ServicesCreate);
    const fields = serviceFieldsFrom(flags);
    if (fields.fully_transparent === true && fields.requires_interface !== true) {
      throw usageFailure("--fully-transparent needs an interface.", "Add --requires-interface.");
    }
    if (fields.interface_parent !== undefined && fields.requires_interface !== true) {
      throw usageFailure("--interface-parent needs an interface.", "Add --requires-interface.");
    }
    const source_cidr = flags["source-cidr"];
    const dest_cidr = flags["dest-cidr"];
    const hasRoute = source_cidr !== undefined || dest_cidr !== undefined;
    const { priority = 0, weight } = flags;
    const routes = hasRoute ? [routeFrom({ priority, weight, source_cidr, dest_cidr })] : [];
    const session = await this.connect(flags);
    const peers = await session.client.allPeers();
    const source =
      flags["source-peer"] === undefined ? usualSource(session, flags, peers) : pickPeer(peers, flags["source-peer"]);
    // If two commands choose the same free name concurrently, `ifNew` makes one of them fail.
    const client = fields.name === undefined ? session.client.ifNew() : session.client;
    const target = pickPeer(peers, flags["target-peer"]);
    const services = await client.allServices();
    const request = {
      ...fields,
      name: fields.name ?? freeName(`to-${target.name}`, services),
      routes,
      target_peer_id: target.id,
      source_peer_id: source.id,
    };
    if (flags["dry-run"]) {
      const effects = sayServiceEffects(undefined, await session.client.checkService(request));
      return this.print(flags, effects, () => "Nothing was changed.");
    }
    const service = await client.createService(request, { undo: flags.undo });
    sayServiceEffects(undefined, service);
    if (service.follows_rules && service.opens.length === 0 && hasRoute && outputFormat(flags) === "table")
      say("Note: this route joins named networks, so the service carries only what the rules allow.");
    warnOfNamesakes("service", service, services);
    this.print(flags, service, () => serviceText(service, namesOf(peers)));
    if (hasRoute && outputFormat(flags) === "table")
      say(
        "Note: TCP connections to these networks that are open over another path end now, and their clients must connect again.",
      );
  }
}

/**
 * Throws a usage failure if another peer answered because the configuration's default peer is down. The operator did
 * not intend that other peer as the source.
 */
function usualSource(session: ClusterSession, flags: Pick<SessionFlags, "peer">, peers: readonly Peer[]): Peer {
  const usual = targetOf(session, flags, peers);
  if (usual.is_local) return usual;
  throw usageFailure(
    `${usual.name} does not answer, so the source peer cannot be determined.`,
    "Specify it with --source-peer.",
  );
}

/** Returns the name, with a numeric suffix if another service already has it. */
function freeName(name: string, services: readonly Service[]): string {
  const taken = new Set(services.map((service) => service.name));
  let free = name;
  for (let number = 2; taken.has(free); number += 1) free = `${name}-${number}`;
  return free;
}
