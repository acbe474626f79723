import type { Client, Device, Hop, Peer, Trace as TraceReply, TraceRequest } from "@arctic/agent/client";
import {
  atSessionGateway,
  deadGatewayHop,
  entryFor,
  gatewayFor,
  hopTitle,
  traceBothEnds,
} from "@arctic/agent/client/portable";
import type { PeerId, ServiceId } from "@arctic/core";
import { networksOfDevice } from "@arctic/core/access";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { askMembers } from "../diagnosis/ask-members.ts";
import { type Target, targetFrom, withAddresses } from "../diagnosis/trace.ts";
import { unlessUnavailable } from "../history/configuration.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { pickPeer, pickService, withName } from "../session/pick.ts";
import type { Paint } from "../view/color.ts";

export default class Trace extends ClusterCommand {
  static override summary = "Test a connection hop by hop, and show where it fails.";
  static override description =
    "Write arctic trace SOURCE DESTINATION PORT, as for arctic access check. The source is a client's address, the name of its " +
    "gateway, or a device; without one, the trace starts at the answering peer. The trace tests the path through both gateways to the " +
    "destination, and reports the first hop that fails. DESTINATION:PORT stands for TCP, and an address alone for a ping. The " +
    "destination can be a device, too.";
  static override examples = [
    "arctic trace 10.71.1.20 10.71.3.5 tcp/443",
    "arctic trace laptop-1 10.71.3.5 tcp/443",
    "arctic trace 10.71.3.5:443",
    "arctic trace alpha [fd71:3::5]:53 --protocol udp",
  ];
  static override args = {
    address: Args.string({
      required: true,
      ignoreStdin: true,
      description: "The destination as ADDRESS[:PORT], or the source if a destination follows.",
    }),
    destination: Args.string({ ignoreStdin: true, description: "The destination as ADDRESS[:PORT] or DEVICE[:PORT]." }),
    port: Args.string({ ignoreStdin: true, description: "Protocol and port, such as tcp/22, udp/53 or icmp." }),
  };
  static override flags = {
    protocol: Flags.option({
      options: ["tcp", "udp", "icmp"] as const,
      summary: "Protocol of the connection. Default: tcp with a port, else icmp.",
    })(),
    service: Flags.string({
      helpValue: "SERVICE",
      summary: "Name or id of the service whose own address the client uses as its gateway.",
    }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(Trace);
    const typed = targetFrom(args, flags.protocol);
    const { client } = await this.connect(flags);
    const [peers, devices = []] = await Promise.all([client.allPeers(), unlessUnavailable(client.allDevices())]);
    const target = withAddresses(typed, devices, peers);
    const entry = await entryPeer(client, { peers, devices }, target, flags.peer);
    const service = flags.service === undefined ? undefined : pickService(await client.allServices(), flags.service);
    const { source } = target;
    const request = {
      ...target.request,
      ...(source.type === "address" ? { source: source.address } : {}),
      service_id: service?.id,
    };
    const trace: TraceReply = entry.is_down
      ? { source: request.source, hops: [deadGatewayHop(entry)] }
      : await traceBothEnds(tracerOf(client, peers), entry.id, request);
    const { hops } = trace;
    const value = { entry: entry.name, source: trace.source, ...target.request, devices: trace.devices, hops };
    this.print(flags, value, (paint) => traceText(value, paint));
    if (hops.some(({ status }) => status === "failing")) process.exitCode = EXIT.general;
  }
}

async function entryPeer(
  client: Client,
  { peers, devices }: { readonly peers: readonly Peer[]; readonly devices: readonly Device[] },
  { source }: Target,
  asked: string | undefined,
) {
  if (source.type === "name") {
    const isPeer = peers.some(({ id }) => id === source.name) || withName(peers, source.name).length > 0;
    if (isPeer || devices.length === 0) return pickPeer(peers, source.name);
    throw new Failure(EXIT.general, "NOT_FOUND", `there is no peer or device "${source.name}".`, {
      next: "See arctic peers list and arctic devices list.",
    });
  }
  const answering = asked === undefined ? peers.find(({ is_local }) => is_local) : pickPeer(peers, asked);
  if (answering === undefined) throw new Error("the answering peer is not in its own list of peers");
  if (source.type === "any" || asked !== undefined) return answering;
  const named = (await unlessUnavailable(client.allNetworks())) ?? [];
  const gateway = gatewayFor(
    source.address,
    [...named, ...devices.map(atSessionGateway).flatMap(networksOfDevice)],
    peers,
  );
  if (gateway !== undefined) return gateway;
  const reports = await askMembers(client, peers, (member) => member.getReport());
  const networks = reports.map((answer) => ({
    peer: answer.peer,
    cidrs: answer.type === "answer" ? answer.value.networks.map(({ cidr }) => cidr) : [],
  }));
  return entryFor(source.address, networks) ?? answering;
}

function tracerOf(client: Client, peers: readonly Peer[]) {
  return {
    trace: (peer: PeerId, request: TraceRequest) => client.viaPeer(peer).trace(request),
    exitOf: async (service: ServiceId) => {
      const { target_peer_id: id } = await client.getService(service);
      return peers.find((peer) => peer.id === id) ?? { id, name: id };
    },
  };
}

const MARKS = { ok: "✓", failing: "✗", unknown: "?" } as const;
const COLORS = { ok: "green", failing: "red", unknown: "yellow" } as const;

function traceText(
  {
    entry,
    source,
    destination,
    port,
    hops,
  }: { entry: string; source: string | undefined; hops: readonly Hop[] } & Pick<TraceRequest, "destination" | "port">,
  paint: Paint,
): string {
  const to = port === undefined ? destination : `${destination} port ${port}`;
  return [
    `${source ?? "a client"} → ${to}, over ${entry}`,
    ...hops.map((hop) => `  ${paint(COLORS[hop.status], MARKS[hop.status])} ${hopTitle(hop).padEnd(11)}  ${hop.text}`),
  ].join("\n");
}
