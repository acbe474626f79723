/** Answers `arctic flows` for this gateway. The data plane searches its log, and the agent translates names and addresses. */
import type { FlowFilter, FlowLog, LoggedFlow, Machine } from "@arctic/client/schema";
import { fieldRefusal, parseHostPort, type Refusal } from "@arctic/controlplane/agent";
import { rfc3339FromMs } from "@arctic/core";
import { ICMPV6, isWholeProtocol, PROTOCOLS, parsePorts, readPortList, readSelector } from "@arctic/core/access";
import { formatCidr } from "@arctic/core/cidr";
import { withoutClusterDomain } from "@arctic/core/internal";
import { listReader } from "@arctic/core/readers";
import type { FlowQuery, FlowRecord, FlowSearch } from "@arctic/dataplane";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { type Handlers, reply } from "../resources/context.ts";
import { askDataplane } from "../resources/report.ts";
import { type AddressBook, addressBookOf, type MachineSelection } from "./address-book.ts";
import { hasLocalClient, hasLocalServer, portText } from "./meter.ts";
import { pastAddressesIn } from "./past-addresses.ts";

/** The longest list that the data plane accepts. */
const MOST_ITEMS = 256;
const MOST_FLOWS = 1_000;

export const flowHandlers: Pick<Handlers, "listFlows"> = {
  listFlows: async ({ context, peer, query }) => {
    const book = addressBookOf(peer(), pastAddressesIn(context.history));
    const clients = selectionOf(peer(), book, "from", query.from);
    const servers = selectionOf(peer(), book, "to", query.to);
    const request: FlowQuery = {
      sources: searchedAddresses(clients),
      destinations: searchedAddresses(servers),
      traffic: trafficOf(query.ports),
      ...periodOf(query),
      limit: query.limit ?? 50,
    };
    const isBetweenGateways = gatewayDialsOf(peer());
    const isWanted = (flow: LoggedFlow): boolean => {
      const { client, server, dialled = server.address } = flow;
      const at = Date.parse(flow.started_at);
      const isToServer =
        servers === undefined || servers.includes(server, at) || servers.includes({ address: dialled }, at);
      return isToServer && (clients?.includes(client, at) ?? true) && !isBetweenGateways(flow);
    };
    const find = async (limit: number) => {
      const search = await askDataplane({ context }, (dataplane) => dataplane.flows({ ...request, limit }));
      const flows = search.flows.map((record) => flowOf(book, record)).filter(isWanted);
      const has_more = search.has_more || flows.length > request.limit;
      return { flows: flows.slice(0, request.limit), has_more, log: logOf(search) };
    };
    const first = await find(request.limit);
    // The flows that the agent drops have used up a part of the limit.
    return reply(first.has_more && first.flows.length < request.limit ? await find(MOST_FLOWS) : first);
  },
};

/**
 * Recognises a gateway's attempts to reach another gateway's agent or data plane at its LAN address. They pass through
 * the cluster like users' flows.
 */
function gatewayDialsOf(peer: LocalPeer): (flow: LoggedFlow) => boolean {
  const { hosts } = peer.policy.access;
  const gateways = new Set(hosts.flatMap(({ addresses }) => addresses));
  const listeners = new Set(
    hosts.flatMap(({ peer_id, addresses }) => {
      const { pegasus, tunnel, addresses: announced = [] } = peer.bodyOf(peer_id) ?? {};
      const tcpPorts = [pegasus?.port, ...announced.map((address) => parseHostPort(address)?.port)];
      const ports = [...tcpPorts.map((port) => `tcp/${port}`), `udp/${tunnel?.port}`];
      return addresses.flatMap((address) => ports.map((port) => `${address} ${port}`));
    }),
  );
  const realOf = ({ address, local_address = address }: Machine): string => local_address;
  return ({ client, server, port }) => gateways.has(realOf(client)) && listeners.has(`${realOf(server)} ${port}`);
}

function selectionOf(
  peer: LocalPeer,
  book: AddressBook,
  field: string,
  text: string | undefined,
): MachineSelection | undefined {
  if (text === undefined) return undefined;
  const selectedBy = (item: string): MachineSelection[] => {
    const read = listReader(readSelector)(item);
    if (!read.ok) throw invalid(field, `${item} is not a person who has enrolled a device, and ${read.problem}`);
    return read.value.map((selector) => {
      const selection = book.select(selector) ?? book.select(withoutClusterDomain(selector, peer.policy.clusterDomain));
      if (selection !== undefined) return selection;
      throw invalid(field, `${selector} is not a network, a group, a device or a named server: see arctic status`);
    });
  };
  // A person's name may contain a comma.
  const items = book.selectPerson(text.trim()) ? [text] : text.split(",");
  const selections = items.flatMap((item) => book.selectPerson(item.trim()) ?? selectedBy(item));
  if (selections.length === 0) throw invalid(field, "the list is empty: specify an address, a network or a device");
  return {
    addresses: selections.flatMap(({ addresses }) => addresses),
    includes: (machine, at) => selections.some((selection) => selection.includes(machine, at)),
  };
}

/**
 * Returns the CIDRs to search for. If there are too many for the data plane, returns `undefined`: the data plane then
 * searches all addresses, and the agent filters the result.
 */
function searchedAddresses(selection: MachineSelection | undefined): string[] | undefined {
  const cidrs = [...new Set(selection?.addresses.map(formatCidr))];
  return cidrs.length === 0 || cidrs.length > MOST_ITEMS ? undefined : cidrs;
}

function trafficOf(text: string | undefined): FlowQuery["traffic"] {
  if (text === undefined) return undefined;
  const read = readPortList(text);
  if (!read.ok) throw invalid("ports", `${text} ${read.problem}`);
  return read.value
    ?.flatMap((item) => parsePorts(item) ?? [])
    .flatMap((range): NonNullable<FlowQuery["traffic"]> => {
      const { protocol, first, last } = range;
      if (protocol === PROTOCOLS.icmp) return [{ protocol }, { protocol: ICMPV6 }];
      return isWholeProtocol(range) ? [{ protocol }] : [{ protocol, ports: { first, last } }];
    });
}

function periodOf({ since, until }: FlowFilter): Pick<FlowQuery, "since" | "until"> {
  const msOf = (at: string | undefined) => (at === undefined ? undefined : Math.max(0, Date.parse(at)));
  if (since !== undefined && until !== undefined && Date.parse(since) > Date.parse(until))
    throw invalid("until", `${until} is before the start of the search, ${since}`);
  return { since: msOf(since), until: msOf(until) };
}

function invalid(field: string, message: string): Refusal {
  return fieldRefusal(`query.${field}`, message);
}

function flowOf(book: AddressBook, record: FlowRecord): LoggedFlow {
  const { side, started_at, ended_at } = record;
  const server = book.machineAt(record.destination, hasLocalServer(side), started_at);
  const dialled = record.dialled && book.machineAt(record.dialled, hasLocalServer(side), started_at).address;
  return {
    side,
    client: book.machineAt(record.source, hasLocalClient(side), started_at),
    client_port: record.source_port,
    server,
    port: portText(record.protocol, record.port),
    dialled: dialled === server.address ? undefined : dialled,
    started_at: rfc3339FromMs(started_at),
    ended_at: ended_at === undefined ? undefined : rfc3339FromMs(ended_at),
    bytes_sent: record.bytes_sent,
    bytes_received: record.bytes_received,
    is_answered: record.is_answered,
  };
}

function logOf({ flows: _flows, has_more: _hasMore, complete_since, gaps, ...log }: FlowSearch): FlowLog {
  return {
    ...log,
    complete_since: complete_since === undefined ? undefined : rfc3339FromMs(complete_since),
    gaps: gaps.map((gap) => ({ ...gap, from: rfc3339FromMs(gap.from), to: rfc3339FromMs(gap.to) })),
  };
}
