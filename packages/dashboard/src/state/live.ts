import type { ClusterEvent, Service } from "@arctic/client";
import { messageOf } from "@arctic/core/internal/base";
import { RequestError, readPages, request } from "../api/request.ts";
import { followEvents } from "../api/shared-events.ts";
import { hasScope } from "./rights.ts";
import type { OperatorSession } from "./store.ts";
import { currentState, render, type State, update } from "./store.ts";

/**
 * Keeps the state up to date: reads everything once, then follows the agent's events and polls the peers for reports. A
 * hidden tab sends no requests, and catches up when it becomes visible.
 */

const OWN_REPORT_EVERY_MS = 2_000;
/** The overview is polled, because no event reports the start or end of a problem. */
const OVERVIEW_EVERY_MS = 4_000;
/** The other peers are polled in turn, each at about this interval. */
const OTHER_REPORTS_EVERY_MS = 10_000;
/** There may be thousands of servers, so they are read after a change to the policy, and otherwise rarely. */
const SERVERS_EVERY_MS = 120_000;

/** Aborts when the session has ended. */
const following = new AbortController();
/** The reason why the sign-in link failed. It is ignored if this browser is already signed in. */
let signInRefusal: unknown;

/** Signs in if the URL contains a sign-in code, then follows the cluster for as long as the page is open. */
export async function followCluster(): Promise<void> {
  const code = /^#sign-in=(.+)$/.exec(location.hash)?.[1];
  if (code !== undefined) {
    // Remove the single-use code from the browser's history.
    history.replaceState(null, "", "#/");
    await request("POST", "/v1/dashboard/session", { body: { code } }).catch((error) => {
      signInRefusal = error;
    });
  }
  followEvents({ onEvent: applyEvent, onError: showError }, following.signal);
  addEventListener("hashchange", () => markStale({ overview: true }));
  void repeat(OVERVIEW_EVERY_MS, async () => markStale({ overview: true }));
  // A visible tab reads everything when its stream has opened.
  if (document.hidden) await refresh();
}

export async function signOut(): Promise<void> {
  await request("DELETE", "/v1/dashboard/session").catch(showError);
  location.reload();
}

/**
 * Sends a change, and then waits until the page shows the result. Otherwise the user's next change could start from the
 * previous version, and the agent would refuse it as a conflict.
 */
export async function change<T>(send: () => Promise<T>): Promise<T> {
  try {
    return await send();
  } finally {
    await readCurrentState().catch(showError);
  }
}

/** Reads the configuration again without waiting for an event, shows it and returns it. Throws RequestError. */
export async function readCurrentState(): Promise<State> {
  await readInTurn(() => readConfiguration(currentState().session));
  render();
  return currentState();
}

function showError(error: unknown): void {
  if (following.signal.aborted) return;
  const isSignedOut = error instanceof RequestError && error.status === 401;
  if (isSignedOut) following.abort();
  const cause = isSignedOut ? (signInRefusal ?? error) : error;
  const errorText = messageOf(cause);
  update({ errorText, ...(isSignedOut ? { session: "signed_out" } : {}) });
}

const NOTHING_STALE = {
  all: false,
  overview: false,
  records: false,
  peers: false,
  access: false,
  servers: false,
  license: false,
};
/** The data that has to be read again. One refresh covers many events. */
let stale = { ...NOTHING_STALE, all: true };
const staleServices = new Set<string>();
let isRefreshing = false;
const REFRESH_AFTER_MS = 200;
/** If more services than this have changed, the whole list is reloaded. */
const FULL_RELOAD_ABOVE = 10;

/**
 * Marks what has to be read again. The event's own values are not stored, because an older response may still be on its
 * way and would replace them.
 */
function applyEvent(event: ClusterEvent): void {
  switch (event.type) {
    case "opened":
      // Events are not replayed, so the lists are read after the stream has opened.
      stale.all = true;
      break;
    case "peer_state":
      stale.peers = true;
      break;
    case "service_state":
      staleServices.add(event.service_id);
      break;
    case "record":
    case "record_dropped": {
      const { kind, id } = event.type === "record" ? event.record : event;
      const isGone = event.type === "record_dropped" || "deleted" in event.record;
      stale.records = true;
      if (kind === "policy") stale.servers = true;
      if (kind !== "service") stale = { ...stale, peers: true, access: true };
      // Remove the service after the reads in progress, whose responses may still contain it.
      else if (isGone) void readInTurn(async () => setService(id, undefined));
      else staleServices.add(id);
      break;
    }
    case "license":
      stale.license = true;
      break;
    case "cluster":
      location.reload();
      break;
  }
  markStale({ overview: true });
}

function markStale(more: Partial<typeof stale>): void {
  stale = { ...stale, ...more };
  if (!document.hidden) void refresh();
}

let lastRead: Promise<unknown> = Promise.resolve();

/** Starts a read of the configuration after the previous read, so that an older response cannot replace a newer one. */
async function readInTurn(read: () => Promise<unknown>): Promise<void> {
  const result = lastRead.then(read);
  lastRead = result.catch(() => undefined);
  await result;
}

/** Reloads the stale data. Refreshes never overlap. */
async function refresh(): Promise<void> {
  if (isRefreshing || following.signal.aborted) return;
  isRefreshing = true;
  if (!stale.all) await sleep(REFRESH_AFTER_MS);
  const wanted = stale;
  const services = [...staleServices];
  stale = { ...NOTHING_STALE };
  staleServices.clear();
  try {
    await (wanted.all ? readEverything() : readChanges(wanted, services));
  } catch (error) {
    showError(error);
    // The next poll or event tries again.
    stale = { ...NOTHING_STALE, all: true };
  }
  isRefreshing = false;
  if (stale.overview) markStale({});
}

async function readEverything(): Promise<void> {
  // Only the dashboard has this route, so it is no operation of the API.
  const session: OperatorSession = await request("GET", "/v1/dashboard/session");
  const configuration = readInTurn(() => readConfiguration(session));
  await Promise.all([configuration, readOverview(), readLicense(), readReport(session.peer_id)]);
  if (following.signal.aborted) return;
  const isFirst = currentState().session === "loading";
  signInRefusal = undefined;
  update({ session, errorText: undefined, revision: currentState().revision + 1 });
  if (isFirst) pollReports(session.peer_id);
}

async function readChanges(
  { records, peers, access, servers, license }: typeof stale,
  services: readonly string[],
): Promise<void> {
  if (records) update({ revision: currentState().revision + 1 });
  const configuration = readInTurn(() =>
    Promise.all([
      ...(peers ? [readPeers()] : []),
      ...(access ? [readAccess(currentState().session)] : []),
      ...(servers ? [readServers(currentState().session)] : []),
      ...(services.length > FULL_RELOAD_ABOVE ? [readServices()] : services.map(readService)),
    ]),
  );
  await Promise.all([configuration, readOverview(), ...(license ? [readLicense()] : [])]);
}

async function readConfiguration(session: State["session"]): Promise<void> {
  await Promise.all([readPeers(), readServices(), readAccess(session), readServers(session)]);
}

async function readOverview(): Promise<void> {
  update({ overview: await request("GET", "/v1/overview") });
}

/** Also drops the last report of a peer that is down or gone, because it would still show links and traffic. */
async function readPeers(): Promise<void> {
  const all = await readPages("/v1/peers", "peers");
  const peers = all.filter(({ state }) => state !== "left" && state !== "revoked").sort(byName);
  const up = new Set<string>(peers.flatMap(({ id, is_down }) => (is_down === true ? [] : [id])));
  update({ peers, reportByPeer: new Map([...currentState().reportByPeer].filter(([id]) => up.has(id))) });
}

async function readServices(): Promise<void> {
  update({ services: await readPages("/v1/services", "services").then(sorted) });
}

async function readAccess(session: State["session"]): Promise<void> {
  if (!hasScope({ session }, "access.read")) return;
  const [networks, rules, devices, deviceDefaults, domains, clusterDomain, access] = await Promise.all([
    readPages("/v1/networks", "networks").then(sorted),
    readPages("/v1/access/rules", "rules").then(sorted),
    readPages("/v1/devices?enrolled=true", "devices").then(sorted),
    request("GET", "/v1/access/device-defaults"),
    readPages("/v1/names/domains", "domains").then(sorted),
    request("GET", "/v1/names/cluster-domain"),
    request("GET", "/v1/access"),
  ]);
  update({ networks, rules, devices, deviceDefaults, domains, clusterDomain, access });
}

async function readServers(session: State["session"]): Promise<void> {
  if (hasScope({ session }, "access.read"))
    update({ servers: await readPages("/v1/names/servers", "servers").then(sorted) });
}

/** All pages of a list, sorted by name. */
function sorted<T extends { readonly name: string }>(items: readonly T[]): T[] {
  return items.toSorted(byName);
}

/** Reloads one service with its latest traffic. Removes it from the state if it was deleted. */
async function readService(id: string): Promise<void> {
  const service = await request("GET", `/v1/services/${id}`).catch((error) => {
    if (error instanceof RequestError && error.status === 404) return undefined;
    throw error;
  });
  setService(id, service);
}

/**
 * Stores the response to a write, which this agent may not know yet if it has relayed the write. Later reads wait for
 * that response, so that it cannot replace theirs.
 */
export async function showSavedService(saving: Promise<Service>): Promise<Service> {
  await Promise.all([saving, readInTurn(() => saving.then((saved) => setService(saved.id, saved)))]);
  return saving;
}

/** Updates or removes a service in the state immediately. */
export function setService(id: string, service: Service | undefined): void {
  const others = currentState().services.filter((other) => other.id !== id);
  update({ services: service === undefined ? others : [...others, service].sort(byName) });
}

async function readLicense(): Promise<void> {
  update({ license: await request("GET", "/v1/license") });
}

async function readReport(peer: string): Promise<void> {
  const report = await request("GET", "/v1/report", { peer });
  const { peers, reportByPeer } = currentState();
  if (peers.some(({ id, is_down, is_follower }) => id === peer && (is_down || is_follower))) return;
  update({ reportByPeer: new Map(reportByPeer).set(peer, report) });
}

/** Polls this agent's report frequently, and the other peers' reports in turn. */
function pollReports(own: string): void {
  void repeat(OWN_REPORT_EVERY_MS, () => readReport(own));
  // Poll the networks and rules too, because no event reports a change in their faults.
  void repeat(OTHER_REPORTS_EVERY_MS, () => readInTurn(() => readAccess(currentState().session)));
  void repeat(SERVERS_EVERY_MS, async () => markStale({ servers: true }));
  const readOthers = async (roundMs: number) => {
    const others = currentState().peers.filter((peer) => peer.id !== own && !peer.is_down && !peer.is_follower);
    for (const { id } of others) {
      if (document.hidden) return;
      await readReport(id).catch(() => undefined);
      await sleep(roundMs / others.length);
    }
  };
  void readOthers(0).then(() => repeat(OWN_REPORT_EVERY_MS, () => readOthers(OTHER_REPORTS_EVERY_MS)));
}

/**
 * Calls `act` after each pause while the tab is visible, until the session ends. Ignores failures, which the overview's
 * poll reports.
 */
async function repeat(pauseMs: number, act: () => Promise<void>): Promise<void> {
  while (true) {
    await sleep(pauseMs);
    if (following.signal.aborted) return;
    if (!document.hidden) await act().catch(() => undefined);
  }
}

const COLLATOR = new Intl.Collator(undefined, { numeric: true });

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return COLLATOR.compare(a.name, b.name);
}

function sleep(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}
