import { isIP } from "node:net";
import {
  ApiError,
  type Client,
  type Device,
  type Network,
  type Peer,
  type Trace as TraceReply,
  type TraceRequest,
} from "@arctic/client";
import {
  atSessionGateway,
  clientAddresses,
  deadGatewayHop,
  entriesFor,
  gatewayFor,
  stepsOf,
  traceBothEnds,
} from "@arctic/controlplane";
import type { PeerId, ServiceId } from "@arctic/core";
import { networksOfDevice, readAddressOrName } from "@arctic/core/access";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { unlessForbidden } from "../access/observe.ts";
import { askMembers } from "../diagnosis/ask-members.ts";
import {
  type Target,
  targetFrom,
  withAddresses,
  withNetworksVerdict,
  withSampleHosts,
  withUntestedServer,
} from "../diagnosis/trace.ts";
import { EXIT, Failure, usageFailure } from "../host/failure.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { isEnded, pickPeer, pickService, withName } from "../session/pick.ts";
import { targetOf } from "../session/target.ts";
import type { Paint } from "../view/color.ts";
import { findingText, say } from "../view/output.ts";

export default class Trace extends ClusterCommand {
  static override summary = "Test a connection hop by hop, and show where it fails.";
  static override description =
    "Write arctic trace SOURCE DESTINATION PORT, as for arctic access check. The source is a client's address, the name of its " +
    "gateway, a network, a device or a named server; without one, the trace starts at the answering peer. The trace tests the path through both gateways to the " +
    "destination, and reports the first hop that fails. DESTINATION:PORT stands for TCP, and an address alone for a ping. The " +
    "destination can be a device, a named server or any DNS name. For a name, the first step asks the resolver of the client's gateway. " +
    "For a network, the trace uses a sample address, and does not expect a server there.";
  static override examples = [
    "arctic trace 10.71.1.20 10.71.3.5 tcp/443",
    "arctic trace laptop-1 10.71.3.5 tcp/443",
    "arctic trace laptop-1 wiki https",
    "arctic trace 10.71.3.5:443",
    "arctic trace alpha [fd71:3::5]:53 --protocol udp",
  ];
  static override args = {
    address: Args.string({
      required: true,
      ignoreStdin: true,
      description: "The destination as ADDRESS[:PORT] or NAME[:PORT], or the source if a destination follows.",
    }),
    destination: Args.string({ ignoreStdin: true, description: "The destination as ADDRESS[:PORT] or NAME[:PORT]." }),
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
    const session = await this.connect(flags);
    const { client } = session;
    const [peers, devices = [], networks = []] = await Promise.all([
      client.allPeers(),
      unlessForbidden(client.allDevicesWithEnrolled()),
      unlessForbidden(client.allNetworks()),
    ]);
    const tracer = tracerOf(client, peers);
    const sampled = withSampleHosts(withAddresses(typed, devices, peers), networks, peers);
    for (const note of sampled.notes) say(note);
    const target = await withNamedClient(sampled, tracer, peers);
    const entry = await entryPeer(
      client,
      { peers, devices, networks },
      target,
      targetOf(session, flags, peers),
      flags.peer !== undefined,
    );
    const service = flags.service === undefined ? undefined : pickService(await client.allServices(), flags.service);
    const { source } = target;
    const request = {
      ...target.request,
      ...(source.type === "address" ? { source: source.address } : {}),
      service_id: service?.id,
    };
    const trace: TraceReply = entry.is_down
      ? { source: request.source, hops: [deadGatewayHop(entry)] }
      : await traceBothEnds(tracer, entry.id, request).catch((error: unknown) => {
          // Report a usage error, because exit code 1 would mean that the connection fails.
          const isBadName =
            error instanceof ApiError && error.code === "INVALID_REQUEST" && isIP(request.destination) === 0;
          throw isBadName ? usageFailure(`${error.message}.`) : error;
        });
    const { lookup, devices: ends } = trace;
    const hops = withUntestedServer(await withNetworksVerdict(client, trace, sampled), sampled.destinationNetwork);
    const destination = (lookup && trace.destination) ?? request.destination;
    const value = {
      entry: entry.name,
      source: trace.source,
      ...target.request,
      destination,
      lookup,
      devices: ends,
      hops,
    };
    this.print(flags, value, (paint) => traceText(value, paint));
    if (stepsOf(value).some(({ status }) => status === "failing")) process.exitCode = EXIT.general;
  }
}

/** Resolves a source that is a named server, or a name under the cluster's domain. A peer's name keeps its meaning. */
async function withNamedClient(
  target: Target,
  tracer: ReturnType<typeof tracerOf>,
  peers: readonly Peer[],
): Promise<Target> {
  const { source, request } = target;
  if (source.type !== "name" || !readAddressOrName(source.name).ok) return target;
  const live = peers.filter((peer) => !isEnded(peer));
  if (peers.some(({ id }) => id === source.name) || withName(live, source.name).length > 0) return target;
  const [address, ...others] = await clientAddresses(tracer.addressesOf, source.name, request.destination);
  if (address === undefined) return target;
  if (others.length > 0)
    say(`${source.name} also has ${others.join(", ")}. arctic access check covers all its addresses.`);
  return { request, source: { type: "address", address } };
}

interface Lists {
  readonly peers: readonly Peer[];
  readonly devices: readonly Device[];
  readonly networks: readonly Network[];
}

async function entryPeer(
  client: Client,
  { peers, devices, networks: named }: Lists,
  { source }: Target,
  usual: Peer,
  isChosen: boolean,
) {
  if (source.type === "name") {
    const isPeer = peers.some(({ id }) => id === source.name) || withName(peers, source.name).length > 0;
    if (isPeer || devices.length === 0) return pickPeer(peers, source.name);
    throw new Failure(EXIT.general, "NOT_FOUND", `there is no peer or device "${source.name}".`, {
      next: "See arctic peers list, arctic devices list and arctic names list.",
    });
  }
  if (source.type === "any" || isChosen) return usual;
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
  const entries = entriesFor(source.address, networks);
  const [entry = usual] = entries;
  if (entries.length > 1) {
    const names = entries.map(({ name }) => name).join(", ");
    say(
      `${source.address} is ambiguous: ${names} all have its subnet. The trace starts at ${entry.name}; --peer chooses another.`,
    );
  }
  return entry;
}

function tracerOf(client: Client, peers: readonly Peer[]) {
  return {
    trace: (peer: PeerId, request: TraceRequest) => client.viaPeer(peer).trace(request),
    addressesOf: (name: string) => unlessForbidden(client.getAddresses(name)),
    exitOf: async (service: ServiceId) => {
      const { target_peer_id: id } = await client.getService(service);
      return peers.find((peer) => peer.id === id) ?? { id, name: id };
    },
  };
}

const MARKS = { ok: "✓", failing: "✗", unknown: "?" } as const;
const COLORS = { ok: "green", failing: "red", unknown: "yellow" } as const;

type Traced = Pick<TraceReply, "source" | "lookup" | "hops"> &
  Pick<TraceRequest, "destination" | "port"> & { entry: string };

function traceText(traced: Traced, paint: Paint): string {
  const { entry, source, destination, port } = traced;
  const to = port === undefined ? destination : `${destination} port ${port}`;
  return [
    `${source ?? "a client"} → ${to}, over ${entry}`,
    ...stepsOf(traced).map(
      (step) =>
        `  ${paint(COLORS[step.status], MARKS[step.status])} ${step.title.padEnd(11)}  ${findingText(step, 17)}`,
    ),
  ].join("\n");
}
