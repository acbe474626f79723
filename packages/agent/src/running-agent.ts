/** Starts and stops the parts of an agent: its store, its peer, its HTTP API and its monitoring. */

import { existsSync } from "node:fs";
import { hostname } from "node:os";
import { fileURLToPath } from "node:url";
import type { Bootstrap, Bootstrapped, Join } from "@arctic/client/schema";
import { hashSecret } from "@arctic/client/signing";
import { parseHostPort, Refusal } from "@arctic/controlplane/agent";
import {
  base64urlFromBytes,
  type Crypto,
  type Identity,
  type License,
  type LicenseRoot,
  type Notice,
} from "@arctic/core";
import { TokenBucket } from "@arctic/core/internal/base";
import { connectDataplane } from "@arctic/dataplane";
import { DashboardSessions } from "./api/access/dashboard-sessions.ts";
import { reportStates } from "./api/events/state-reporter.ts";
import { recordHistory } from "./api/history/recorder.ts";
import { type ApiServer, startApiServer } from "./api/http/server.ts";
import { notifierSource } from "./api/monitoring/notifications.ts";
import { rememberResolver } from "./api/monitoring/resolver.ts";
import { createApi } from "./api/pipeline/app.ts";
import { statesOfDevices } from "./api/policy/device-states.ts";
import type { ApiContext } from "./api/resources/context.ts";
import { searchForSuccessors } from "./api/succession/search.ts";
import { endLapsedTickets } from "./api/tickets/open-tickets.ts";
import { ownPrivileges, postureOf } from "./base/config/posture.ts";
import type { AgentConfig } from "./base/config/settings.ts";
import type { Clock } from "./base/host/clock.ts";
import type { Log } from "./base/host/log.ts";
import { AGENT_VERSION } from "./base/host/version.ts";
import { resolvePermitted } from "./base/transport/address.ts";
import { StaticFiles } from "./base/transport/static-files.ts";
import { WebSocketTransport } from "./base/transport/websocket-transport.ts";
import { type BootstrapParts, bootstrapPeer, checkPermit, joinPeer, validateLicense } from "./bootstrap.ts";
import { interfaceAddresses, interfaceNetworks } from "./gateway/network/own-addresses.ts";
import { LinkRecorder } from "./monitoring/link-history/link-recorder.ts";
import { LinkStore } from "./monitoring/link-history/link-store.ts";
import { HashWatch } from "./monitoring/metrics/hash-watch.ts";
import { LoopWatch } from "./monitoring/metrics/loop-delay.ts";
import { createMeters } from "./monitoring/metrics/meters.ts";
import { Notifier } from "./monitoring/notifications/notifier.ts";
import { followDataLinks } from "./peer/data-links.ts";
import { LocalPeer } from "./peer/local-peer.ts";
import { followPartners } from "./peer/partner-server.ts";
import { shareWatchOfPaths } from "./peer/quiet-paths.ts";
import { SignInService } from "./sign-in/service/sign-in-service.ts";
import { HistoryStore } from "./storage/history/history-store.ts";
import {
  historyPath,
  linkHistoryPath,
  notificationsPath,
  signInPath,
  ticketsPath,
} from "./storage/state/agent-files.ts";
import { IntegrityScan } from "./storage/state/integrity-scan.ts";
import { loadLicenseRoots } from "./storage/state/license-roots.ts";
import { openState } from "./storage/state/open-state.ts";
import { Tickets } from "./storage/state/tickets.ts";
import { createJournalingStore } from "./storage/store/idempotency-journal.ts";
import type { LocalMetadata } from "./storage/store/store.ts";

const EVICTION_WARNING_EVERY_MS = 600_000;

export interface Dependencies {
  readonly clock: Clock;
  readonly crypto: Crypto;
  readonly log: Log;
  readonly logTexts: () => { name: string; text: string }[];
  /** Receives core's notices after the agent has handled them. */
  readonly onNotice?: ((notice: Notice) => void) | undefined;
}

export interface AgentStatus {
  readonly phase: "stopped" | "fresh" | "bootstrapped";
  /** The port of the API and of gossip. 0 while stopped. */
  readonly port: number;
  readonly tlsFingerprint: string | undefined;
  readonly peerId: string | undefined;
}

export interface RunningAgent {
  /** Call this after the configuration changes. */
  configChanged(): void;
  stop(): Promise<void>;
  status(): AgentStatus;
}

const STOP_GRACE_MS = 2_000;

/**
 * Starts an agent. `config` returns the current configuration; fixed settings are read only once. Throws like
 * `Agent.start`.
 */
export async function startRunning(config: () => AgentConfig, given: Dependencies): Promise<RunningAgent> {
  const { clock, log } = given;
  const fixed = config();
  const configuredRoots = loadLicenseRoots(fixed.licenseRootsPath);
  const rootsWith = (root: LicenseRoot | undefined) =>
    root === undefined ? configuredRoots : [...configuredRoots, root];
  const recoveryToken = base64urlFromBytes(given.crypto.randomBytes(32));
  const meters = createMeters();
  const state = openState(fixed.stateDir, recoveryToken, hostNames(fixed), { ...given, meters });
  const crypto = meters.crypto(given.crypto);
  const dependencies = { clock, log, crypto };
  const store = createJournalingStore(state.store);
  const tickets = new Tickets(ticketsPath(fixed.stateDir), log);
  const history = new HistoryStore(historyPath(fixed.stateDir), log);
  const notifier = new Notifier({ clock, log, path: notificationsPath(fixed.stateDir) });
  const linkHistory = new LinkRecorder(new LinkStore(linkHistoryPath(fixed.stateDir), log), clock, log);
  const signIn = new SignInService(signInPath(fixed.stateDir), {
    settings: fixed,
    tls: state.tls,
    files: new StaticFiles(`${dashboardFolder()}sign-in`, "/"),
    statesOf: (running, devices) => statesOfDevices(context, running, devices),
    log,
  });
  const { tlsFingerprint } = state.tls;
  const cancelForgetting = clock.every(60_000, () => peer && endLapsedTickets(peer, tickets, clock.now()));
  let server: ApiServer | undefined;
  let peer: LocalPeer | undefined;
  let integrityScan: IntegrityScan | undefined;
  let port = fixed.apiPort;

  const addresses = () => {
    const { advertise } = config();
    return advertise.length > 0 ? advertise : interfaceAddresses(port);
  };
  const resolve = (host: string) => resolvePermitted(host, fixed.allowLoopbackPeers);
  const transport = new WebSocketTransport({
    clock,
    allowLoopback: fixed.allowLoopbackPeers,
    createLinkId: () => base64urlFromBytes(crypto.randomBytes(12)),
    uplinks: () => peer?.dataplane.uplinks,
  });
  const hashWatch = new HashWatch(clock, () => peer?.node);
  const loopWatch = new LoopWatch(clock);
  const stopAll = async () => {
    cancelForgetting();
    await signIn.stop();
    linkHistory.stop();
    notifier.stop();
    peer?.stop();
    transport.stop();
    hashWatch.stop();
    integrityScan?.stop();
    loopWatch.stop();
    await server?.stop(STOP_GRACE_MS);
    linkHistory.close();
    history.close();
    signIn.close();
    store.close();
  };

  const run = (identity: Identity, metadata: LocalMetadata) => {
    peer = new LocalPeer({
      ...dependencies,
      identity,
      metadata,
      roots: configuredRoots,
      store,
      stateDir: fixed.stateDir,
      transport,
      heartbeatEveryMs: fixed.heartbeatEveryMs,
      isMetered: fixed.isMetered === true,
      tlsFingerprint,
      apiPort: port,
      defaultAddresses: addresses,
      resolve,
      connectDataplane: () => connectDataplane(fixed.dataplaneSocket),
      answerCall: api.answerRelayed,
      invalidRecords: () => integrityScan?.invalid ?? [],
      webhookFailure: () => notifier.failure,
      signInFaults: () => signIn.faults,
    });
    peer.subscribe((notice) => {
      if (notice.type === "services_observed" || notice.type === "stopped") return;
      meters.noticed(notice);
      given.onNotice?.(notice);
      if (notice.type === "peer_linked") tickets.forgetPeer(notice.peer);
    });
    integrityScan = new IntegrityScan({ node: peer.node, crypto: given.crypto, clock, log });
    recordHistory(peer, history, dependencies);
    const updateReport = reportStates(peer, dependencies, tickets);
    searchForSuccessors(peer, dependencies);
    rememberResolver(peer);
    followPartners(peer, log);
    notifier.onFailureChange = updateReport;
    signIn.onFaultsChange = updateReport;
    peer.restoreHold.onRelease = () => {
      peer?.dataplane.changed();
      updateReport();
    };
    shareWatchOfPaths(peer);
    followDataLinks(peer, clock);
    linkHistory.start(peer);
    peer.start();
    signIn.start(peer);
    notifier.start(notifierSource(peer, { tickets, clock }), config());
    log.info("peer.started", { peer_id: metadata.peer_id, cluster_id: peer.node.cluster.id });
  };
  const bootstrap = (request: Bootstrap, isTrusted: boolean): Bootstrapped => {
    if (peer !== undefined) throw alreadyBootstrapped(peer);
    const now = clock.now();
    const roots = rootsWith(request.license_root);
    const { license, root } = validateLicense(crypto, roots, request.license, now);
    if (!isTrusted && root?.customer_id === undefined) throw remoteBootstrapForbidden(license);
    if (!isTrusted && fixed.isBootstrapOpen !== true) checkPermit({ crypto, tlsFingerprint }, root, request);
    const made = bootstrapPeer(partsWith(roots), license, request, now);
    runNew(made);
    return made.reply;
  };
  const join = (request: Join) => {
    if (peer !== undefined) throw alreadyBootstrapped(peer);
    const now = clock.now();
    const roots = rootsWith(request.license_root);
    const { license } = validateLicense(crypto, roots, request.license, now);
    runNew(joinPeer(partsWith(roots), license, request, now));
  };
  const partsWith = (roots: readonly LicenseRoot[]): BootstrapParts => ({
    crypto,
    roots,
    store,
    stateDir: fixed.stateDir,
    heartbeatEveryMs: fixed.heartbeatEveryMs,
    hostName: hostname(),
    addresses: addresses(),
    tlsFingerprint,
  });
  const runNew = ({ identity, metadata }: { readonly identity: Identity; readonly metadata: LocalMetadata }) => {
    const { peer_id, cluster_id, customer_id } = metadata;
    log.warn("peer.bootstrapped", { peer_id, cluster_id, customer_id });
    run(identity, metadata);
  };
  const context: ApiContext = {
    clock,
    log,
    crypto,
    peer: () => peer,
    bootstrap,
    join,
    tickets,
    history,
    linkHistory,
    notifier,
    signIn,
    recoveryHash: hashSecret(recoveryToken),
    tlsFingerprint,
    tlsCertificate: state.tls.certificate,
    resolve,
    hostNames: () => [
      hostname().toLowerCase(),
      ...config().advertise.flatMap((text) => parseHostPort(text)?.host ?? []),
    ],
    dashboard: new DashboardSessions(crypto),
    files: new StaticFiles(dashboardFolder()),
    openDataplane: () => connectDataplane(fixed.dataplaneSocket),
    logTexts: given.logTexts,
    store,
    storedOutcomes: state.outcomes,
    gauges: {
      meters,
      hashWatch,
      loopWatch,
      voucher: () => state.store.flags.voucher,
      traffic: transport.traffic,
    },
  };
  const api = createApi(context);
  const evictionWarnings = new TokenBucket(1, 1 / EVICTION_WARNING_EVERY_MS);

  try {
    server = await startApiServer({
      clock,
      port: fixed.apiPort,
      host: fixed.apiHost,
      tls: state.tls,
      allowPlain: fixed.plainHttp,
      onRequest: (request, response) => {
        api.answer(request, response).catch((error: unknown) => {
          log.error("api.not_answered", { reason: String(error) });
          response.destroy();
        });
      },
      onUpgrade: (request, socket, head) => transport.acceptUpgrade(request, socket, head),
      linkPort: () => peer?.dataplane.linkPort,
      memberCount: () => peer?.otherMembers().length ?? 0,
      onEvicted: () => {
        const reason = "too many connections are open, so the oldest one of the busiest source was closed";
        if (evictionWarnings.take(1, clock.elapsedMs())) log.warn("agent.connection_limit", { reason });
      },
      onLargeSegments: (error) => log.warn("agent.segments_not_limited", { reason: String(error) }),
    });
    port = server.port;
    log.info("agent.listening", { port, version: AGENT_VERSION, tls_fingerprint: tlsFingerprint });
    const { identity, metadata } = state;
    logPosture(log, fixed, port, rootsWith(metadata?.license_root));
    if (identity !== undefined && metadata !== undefined) run(identity, metadata);
    else log.info("agent.waiting_for_bootstrap", { port });
  } catch (error) {
    await stopAll();
    throw error;
  }

  return {
    configChanged: () => {
      peer?.hostChanged();
      notifier.configure(config());
    },
    stop: () => stopAll().then(() => log.info("agent.stopped")),
    status: () => ({
      phase: peer === undefined ? "fresh" : "bootstrapped",
      port,
      tlsFingerprint,
      peerId: peer?.identity.peerId,
    }),
  };
}

/** Logs the host's security posture, as a warning if it is more permissive than necessary. */
function logPosture(log: Log, config: AgentConfig, port: number, roots: readonly LicenseRoot[]): void {
  const posture = postureOf(config, port, roots, ownPrivileges());
  if (posture.loosened.length > 0) log.warn("agent.security_posture", posture);
  else log.info("agent.security_posture", posture);
}

/** The names and addresses by which other programs may call this agent. `arctic-agent` is the same on every host. */
function hostNames({ advertise }: AgentConfig): string[] {
  const own = interfaceNetworks().map(({ cidr }) => cidr.split("/")[0] ?? "");
  const announced = advertise.flatMap((text) => parseHostPort(text)?.host ?? []);
  return [...new Set(["arctic-agent", "localhost", hostname(), ...announced, "127.0.0.1", "::1", ...own])];
}

function alreadyBootstrapped(peer: LocalPeer): Refusal {
  const { peer_id } = peer.metadata;
  return new Refusal("ALREADY_BOOTSTRAPPED", `this host is already the peer ${peer_id}`, { peer_id });
}

function remoteBootstrapForbidden(license: License): Refusal {
  return new Refusal(
    "FORBIDDEN",
    `the root ${license.key_id} may sign for every customer, so its licenses can bootstrap a host only from that host: run the command there, or use the recovery token`,
  );
}

/**
 * Returns the folder of the built dashboard: next to the built agent, or in its own package if the agent runs from
 * source.
 */
function dashboardFolder(): string {
  const folders = ["./dashboard/", "../../dashboard/dist/"].map((path) =>
    fileURLToPath(new URL(path, import.meta.url)),
  );
  return folders.find(existsSync) ?? "";
}
