import type {
  AccessStatus,
  ClusterEvent,
  Device,
  DeviceDefaults,
  LicenseReply,
  Network,
  Peer,
  Report,
  Rule,
  Service,
} from "@arctic/agent/client";
import { events, RequestError, readPages, request } from "../api/request.ts";
import { hasScope } from "./rights.ts";
import { currentState, type Session, type State, update } from "./store.ts";

/** Keeps the state up to date: reads everything once, then follows the agent's events, and asks the peers for reports. */

const OWN_REPORT_EVERY_MS = 2_000;
/** The other peers are asked one after the other, each about this often. */
const OTHER_REPORTS_EVERY_MS = 10_000;
const RETRY_MS = 2_000;

/** Signs in if the address has a link's code, then follows the cluster as long as the page is open. */
export async function followCluster(): Promise<void> {
  const code = /^#sign-in=(.+)$/.exec(location.hash)?.[1];
  /** Why the link did not sign in. It does not matter if this browser is signed in already. */
  let refusal: unknown;
  if (code !== undefined) {
    // The code is used up. It should not stay in the browser's history.
    history.replaceState(null, "", "#/");
    await request("POST", "/v1/dashboard/session", { body: { code } }).catch((error) => {
      refusal = error;
    });
  }
  while (true) {
    try {
      await followOnce();
    } catch (error) {
      const isSignedOut = error instanceof RequestError && error.status === 401;
      showError(isSignedOut ? (refusal ?? error) : error);
      if (isSignedOut) return;
    }
    await sleep(RETRY_MS);
  }
}

export async function signOut(): Promise<void> {
  await request("DELETE", "/v1/dashboard/session").catch(showError);
  location.reload();
}

/** Reads the cluster and follows its events until the stream ends. */
async function followOnce(): Promise<void> {
  const session = await request<Session>("GET", "/v1/dashboard/session");
  const controller = new AbortController();
  try {
    const stream = events<ClusterEvent>(controller.signal);
    // Events are not replayed, so the stream is open before the lists are read.
    await stream.next();
    await Promise.all([readPeers(), readServices(), readAccess(session), readLicense(), readReport(session.peer_id)]);
    update({ session, errorText: undefined, revision: currentState().revision + 1 });
    void pollReports(session.peer_id, controller.signal);
    for await (const event of stream) applyEvent(event);
  } finally {
    controller.abort();
  }
}

function showError(error: unknown): void {
  const message = error instanceof Error ? error.message : String(error);
  const isSignedOut = error instanceof RequestError && error.status === 401;
  update({ errorText: message, ...(isSignedOut ? { session: "signed_out" } : {}) });
}

/** The data that events have made stale. One reload covers many events. */
const stale = { records: false, peers: false, license: false, services: new Set<string>() };
let isRefreshing = false;
const REFRESH_AFTER_MS = 200;
/** Beyond this many changed services, the whole list is read. */
const FULL_RELOAD_ABOVE = 10;

function applyEvent(event: ClusterEvent): void {
  const { peers, services } = currentState();
  switch (event.type) {
    case "peer_state":
      setPeers(
        peers.map((peer) =>
          peer.id === event.peer_id ? { ...peer, state: event.state, is_down: event.is_down } : peer,
        ),
      );
      if (!peers.some(({ id }) => id === event.peer_id)) stale.peers = true;
      break;
    case "service_state": {
      const { local_role, state, reason } = event;
      const seen = services.find(({ id }) => id === event.service_id);
      if (seen === undefined) stale.services.add(event.service_id);
      else {
        const { reason: _, ...rest } = seen;
        const next = { ...rest, local_role, state, ...(reason === undefined ? {} : { reason }) };
        update({ services: services.map((service) => (service === seen ? next : service)) });
      }
      break;
    }
    case "record":
    case "record_dropped": {
      const { kind, id } = event.type === "record" ? event.record : event;
      const isGone = event.type === "record_dropped" || "deleted" in event.record;
      stale.records = true;
      if (kind !== "service") stale.peers = true;
      else if (isGone) setService(id, undefined);
      else stale.services.add(id);
      break;
    }
    case "license":
      stale.license = true;
      break;
    case "cluster":
      location.reload();
      break;
  }
  if (!isRefreshing && (stale.records || stale.peers || stale.license || stale.services.size > 0)) void refresh();
}

async function refresh(): Promise<void> {
  isRefreshing = true;
  await sleep(REFRESH_AFTER_MS);
  const { records, peers, license, services } = { ...stale, services: [...stale.services] };
  Object.assign(stale, { records: false, peers: false, license: false });
  stale.services.clear();
  isRefreshing = false;
  if (records) update({ revision: currentState().revision + 1 });
  await Promise.all([
    ...(peers ? [readPeers(), readAccess(currentState().session)] : []),
    ...(license ? [readLicense()] : []),
    ...(services.length > FULL_RELOAD_ABOVE ? [readServices()] : services.map(readService)),
  ]).catch(showError);
}

async function readPeers(): Promise<void> {
  const { peers } = await request<{ peers: Peer[] }>("GET", "/v1/peers");
  setPeers(peers);
}

/** Forgets the last report of a peer that is down or gone, which would still show its links and traffic. */
function setPeers(all: readonly Peer[]): void {
  const peers = all.filter(({ state }) => state !== "left" && state !== "revoked").sort(byName);
  const up = new Set<string>(peers.flatMap(({ id, is_down }) => (is_down === true ? [] : [id])));
  update({ peers, reportByPeer: new Map([...currentState().reportByPeer].filter(([id]) => up.has(id))) });
}

async function readServices(): Promise<void> {
  update({ services: await readList<Service>("/v1/services", "services") });
}

/** Keeps the lists that have not changed, so that the matrix is not drawn again. */
export async function readAccess(session: State["session"]): Promise<void> {
  if (!hasScope({ session }, "access.read")) return;
  const [networks, rules, devices, deviceDefaults, access] = await Promise.all([
    readList<Network>("/v1/networks", "networks"),
    readList<Rule>("/v1/access/rules", "rules"),
    readList<Device>("/v1/devices", "devices"),
    request<DeviceDefaults>("GET", "/v1/access/device-defaults"),
    request<AccessStatus>("GET", "/v1/access"),
  ]);
  update({ devices, deviceDefaults, access });
  const known = currentState();
  if (JSON.stringify([networks, rules]) !== JSON.stringify([known.networks, known.rules])) update({ networks, rules });
}

/** All pages of a list, sorted by name. */
async function readList<T extends { readonly name: string }>(path: string, field: string): Promise<T[]> {
  return (await readPages<T>(path, field)).sort(byName);
}

/** Reads one service again, with its latest traffic. Forgets it if it was deleted. */
async function readService(id: string): Promise<void> {
  const service = await request<Service>("GET", `/v1/services/${id}`).catch((error) => {
    if (error instanceof RequestError && error.status === 404) return undefined;
    throw error;
  });
  setService(id, service);
}

/** Shows a service at once, such as one that was just saved. */
export function setService(id: string, service: Service | undefined): void {
  const others = currentState().services.filter((other) => other.id !== id);
  update({ services: service === undefined ? others : [...others, service].sort(byName) });
}

async function readLicense(): Promise<void> {
  update({ license: await request<LicenseReply>("GET", "/v1/license") });
}

async function readReport(peer: string): Promise<void> {
  const report = await request<Report>("GET", "/v1/report", { peer });
  const { peers, reportByPeer } = currentState();
  if (peers.some(({ id, is_down, is_follower }) => id === peer && (is_down || is_follower))) return;
  const previous = reportByPeer.get(peer)?.report;
  update({ reportByPeer: new Map(reportByPeer).set(peer, { report, previous }) });
}

/** Asks this agent often, and all others in turn. Pauses while nobody looks at the page. */
async function pollReports(own: string, signal: AbortSignal): Promise<void> {
  const loop = async (act: () => Promise<void>) => {
    while (!signal.aborted) {
      if (!document.hidden) await act().catch(() => undefined);
      else await sleep(OWN_REPORT_EVERY_MS);
    }
  };
  void loop(async () => {
    await sleep(OWN_REPORT_EVERY_MS);
    await readReport(own);
  });
  // No event tells when the state of a network changes.
  void loop(async () => {
    await sleep(OTHER_REPORTS_EVERY_MS);
    await readAccess(currentState().session);
  });
  let isFirstRound = true;
  await loop(async () => {
    const others = currentState().peers.filter((peer) => peer.id !== own && !peer.is_down && !peer.is_follower);
    for (const { id } of others) {
      await readReport(id).catch(() => undefined);
      if (!isFirstRound) await sleep(OTHER_REPORTS_EVERY_MS / others.length);
    }
    isFirstRound = false;
    if (others.length === 0) await sleep(OTHER_REPORTS_EVERY_MS);
  });
}

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name.localeCompare(b.name, undefined, { numeric: true });
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
