import { entryOf } from "@arctic/controlplane";
import {
  type EndState,
  fittedReport,
  GATEWAY_REPORT,
  isDown,
  jsonFromBody,
  liveServices,
  STATE_REPORT,
  type StateReport,
  stateReportOf,
  TICKET_REPORT,
} from "@arctic/controlplane/agent";
import { canonicalJson, isTombstone, msFromRfc3339, type PeerId } from "@arctic/core";
import { SESSION_CLAIMS } from "@arctic/core/access";
import { StoreError } from "@arctic/core/host";
import { TokenBucket } from "@arctic/core/internal/base";
import type { Clock } from "../../base/host/clock.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { noteAbsences } from "../../peer/presence.ts";
import type { Tickets } from "../../storage/state/tickets.ts";
import { ownFaults } from "../problems/own-faults.ts";
import { ownNetworkStates } from "../resources/peer-state.ts";
import { liveState } from "../resources/service-records.ts";
import { endLapsedTickets, ticketReport } from "../tickets/open-tickets.ts";

const DEBOUNCE_MS = 200;
/** A token bucket limits reports: every peer stores every report, and a flapping uplink must not wear out the disks. */
const BURST = 12;
const REFILL_MS = 5_000;
/** A data plane that answers this long after its agent was last seen is running without the agent. */
const OUTLIVED_MS = 2_000;
/** After an outage, the data planes may meet before the agents do. An agent gets this long to follow. */
const AGENT_FOLLOWS_MS = 3_000;

/** Keeps this peer's reports up to date until the peer stops. Returns a function to call if a fault changes without a notice. */
export function reportStates(peer: LocalPeer, { clock }: { readonly clock: Clock }, tickets?: Tickets): () => void {
  if (tickets !== undefined)
    tickets.onChange = keepRecord(peer, clock, TICKET_REPORT, (held) => {
      endLapsedTickets(peer, tickets, clock.now());
      const report = ticketReport(peer, tickets, clock.now());
      return held === undefined && report.tickets.length === 0 ? undefined : report;
    });
  const absenceByPeer = new Map<PeerId, Absence>();
  const updateStateReport = keepRecord(peer, clock, STATE_REPORT, (held) => {
    noteAbsences(peer);
    const report = currentReport(peer, peersWithoutAgent(peer, absenceByPeer, clock.now()));
    const { newest, faults = [], networks = {}, without_agent } = report;
    const isEmpty = [newest, faults, Object.keys(networks), without_agent].every(({ length }) => length === 0);
    return held === undefined && isEmpty ? undefined : report;
  });
  // Report even before the host is a gateway: its twin must know its addresses from the first packet on.
  keepRecord(peer, clock, GATEWAY_REPORT, (held) => {
    const { gateway } = peer.dataplane;
    return gateway === undefined ? held : fittedReport(gateway);
  });
  keepRecord(peer, clock, SESSION_CLAIMS, (held) => {
    const { identity, policy, devices } = peer;
    if (held === undefined && !devices.isShared) return undefined;
    return policy.sessions.nextBody(identity.peerId, policy.allDevices, ({ public_key }) =>
      devices.isHeard(public_key),
    );
  });
  return updateStateReport;
}

/**
 * Keeps one of this peer's records up to date. Returns a function that schedules an update.
 * @param wanted returns the body that the record should have, or `undefined` while no record is needed
 */
function keepRecord(
  peer: LocalPeer,
  clock: Clock,
  kind: string,
  wanted: (held?: object) => object | undefined,
): () => void {
  const id = peer.identity.peerId;
  const budget = new TokenBucket(BURST, 1 / REFILL_MS);
  let cancel: (() => void) | undefined;

  const update = () => {
    cancel = undefined;
    const record = peer.node.registry.get(kind, id, id);
    const held = record === undefined || isTombstone(record) ? undefined : record.body;
    const report = wanted(held);
    if (report === undefined) return;
    const body = jsonFromBody(report);
    if (canonicalJson(held ?? null) === canonicalJson(body)) return;
    if (peer.storageError !== undefined) return;
    try {
      // A refused write, for example just after startup, is retried after the next observation.
      const rejection = peer.feed({ type: "write", kind, id, body });
      if (rejection === undefined) budget.add(-1);
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
    }
  };

  const schedule = () => {
    cancel ??= clock.after(Math.max(DEBOUNCE_MS, budget.waitMs(0, clock.elapsedMs())), update);
  };
  const unsubscribe = peer.subscribe((notice) => {
    if (notice.type === "stopped") {
      unsubscribe();
      return cancel?.();
    }
    // With a data plane, an observation follows each change and triggers the update.
    const isChange = notice.type === "applied" && peer.dataplane.status.type === "absent";
    if (notice.type === "services_observed" || isChange) schedule();
  });
  return schedule;
}

function currentReport(peer: LocalPeer, withoutAgent: readonly PeerId[]): StateReport {
  const stateById = new Map<string, EndState>();
  for (const record of liveServices(peer)) {
    const { local_role, state, reason } = liveState(peer, record);
    if (local_role !== "none") stateById.set(record.id, { state, reason });
  }
  const faults = ownFaults(peer).filter(({ code }) => entryOf(code).severity !== "note" && !entryOf(code).isOfCluster);
  const site = { faults, networks: ownNetworkStates(peer) };
  return stateReportOf(stateById, withoutAgent, site);
}

/** When this peer found another peer down, and since when that peer's data plane answers. Both by the wall clock. */
interface Absence {
  readonly downAt: number;
  readonly answeringAt: number | undefined;
}

/**
 * Returns the peers that are down although their data planes still answer.
 * @param absenceByPeer the state from the previous call. This function updates the map.
 */
function peersWithoutAgent(peer: LocalPeer, absenceByPeer: Map<PeerId, Absence>, now: number): PeerId[] {
  const probedAtByPeer = new Map<PeerId, string>();
  for (const { service_id, peer_id } of peer.dataplane.planned) {
    const { state, probed_at } = peer.dataplane.observationOf(service_id) ?? {};
    if (state === "active" && probed_at !== undefined) probedAtByPeer.set(peer_id as PeerId, probed_at);
  }
  const known = new Map(absenceByPeer);
  absenceByPeer.clear();
  const outlived: PeerId[] = [];
  for (const view of peer.otherMembers()) {
    if (view.lastSeenAt === undefined || !isDown(view)) continue;
    const { downAt = now, answeringAt = now } = known.get(view.peerId) ?? {};
    // An agent may have run for minutes after its last message, so only an answer after the verdict counts.
    const goneAt = Math.max(downAt, view.lastSeenAt + OUTLIVED_MS);
    const isAnswering = (msFromRfc3339(probedAtByPeer.get(view.peerId) ?? "") ?? 0) > goneAt;
    absenceByPeer.set(view.peerId, { downAt, answeringAt: isAnswering ? answeringAt : undefined });
    if (isAnswering && now - answeringAt >= AGENT_FOLLOWS_MS) outlived.push(view.peerId);
  }
  return outlived.sort();
}
