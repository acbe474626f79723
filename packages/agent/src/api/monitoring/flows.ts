/** Answers `arctic flows` for this gateway. The data plane searches its log, and the agent translates names and addresses. */
import type { FlowFilter, FlowLog, LoggedFlow } from "@arctic/client/schema";
import { Refusal } from "@arctic/controlplane/agent";
import { rfc3339FromMs } from "@arctic/core";
import { ICMPV6, isWholeProtocol, PROTOCOLS, parsePorts, readPortList, readSelector } from "@arctic/core/access";
import { formatCidr } from "@arctic/core/cidr";
import { withoutClusterDomain } from "@arctic/core/internal";
import { listReader } from "@arctic/core/readers";
import type { FlowQuery, FlowRecord, FlowSearch } from "@arctic/dataplane";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { type Handlers, reply } from "../resources/context.ts";
import { askDataplane } from "../resources/report.ts";
import { type AddressBook, addressBookOf, enrolmentsIn, type MachineSelection } from "./address-book.ts";
import { hasLocalClient, hasLocalServer, portText } from "./meter.ts";

/** The longest list that the data plane accepts. */
const MOST_ITEMS = 256;

export const flowHandlers: Pick<Handlers, "listFlows"> = {
  listFlows: async ({ context, peer, query }) => {
    const book = addressBookOf(peer(), enrolmentsIn(context.history));
    const clients = selectionOf(peer(), book, "from", query.from);
    const servers = selectionOf(peer(), book, "to", query.to);
    const request: FlowQuery = {
      sources: searchedAddresses(clients),
      destinations: searchedAddresses(servers),
      traffic: trafficOf(query.ports),
      ...periodOf(query),
      limit: query.limit ?? 50,
    };
    const search = await askDataplane({ context }, (dataplane) => dataplane.flows(request));
    const flows = search.flows
      .map((record) => flowOf(book, record))
      .filter(({ client }) => clients?.includes(client) ?? true)
      .filter(({ server, dialled }) => {
        if (servers === undefined || servers.includes(server)) return true;
        return dialled !== undefined && servers.includes({ address: dialled });
      });
    return reply({ flows, has_more: search.has_more, log: logOf(search) });
  },
};

function selectionOf(
  peer: LocalPeer,
  book: AddressBook,
  field: string,
  text: string | undefined,
): MachineSelection | undefined {
  if (text === undefined) return undefined;
  const read = listReader(readSelector)(text);
  if (!read.ok) throw invalid(field, `${text} ${read.problem}`);
  if (read.value.length === 0) throw invalid(field, "the list is empty: specify an address, a network or a device");
  const selections = read.value.map((selector) => {
    const selection = book.select(selector) ?? book.select(withoutClusterDomain(selector, peer.policy.clusterDomain));
    if (selection !== undefined) return selection;
    throw invalid(field, `${selector} is not a network, a group, a device or a named server: see arctic status`);
  });
  return {
    addresses: selections.flatMap(({ addresses }) => addresses),
    includes: (machine) => selections.some((selection) => selection.includes(machine)),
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
  const path = `query.${field}`;
  return new Refusal("INVALID_REQUEST", `${path}: ${message}`, { issues: [{ path, message }] });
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
