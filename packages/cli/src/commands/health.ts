import { type ClientAuth, fetchTlsFingerprint, type Readiness, type Trust } from "@arctic/client";
import { isAgent } from "@arctic/controlplane";
import { messageOf } from "@arctic/core/internal/base";
import * as Flags from "@oclif/core/flags";
import { type Config, currentCluster, endpointsOf, type KnownCluster } from "../config/config.ts";
import { configPathOf, readConfig } from "../config/config-file.ts";
import { configFailure, EXIT, type ExitCode, Failure } from "../host/failure.ts";
import type { GlobalFlags } from "../oclif/base-command.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { failureFromClient } from "../session/client-failure.ts";
import { credentialsOf, openClient, pinned, requireListening, trustOfCluster } from "../session/clients.ts";
import { localAccess } from "../session/local-agent.ts";
import { isPeerDown } from "../session/pick.ts";
import { acceptTimeoutMsOf, checkedEndpoint, givenAuth, givenTrust, timeoutMsOf } from "../session/session.ts";
import { savePeers } from "../session/update-config.ts";
import { table } from "../view/table.ts";

/** An agent to check. */
interface Target {
  readonly context: string;
  readonly endpoint: string;
  /** Identifies the agent, which can have several endpoints. */
  readonly peerId?: string | undefined;
  /** `undefined` accepts any certificate, because no secret is sent. */
  readonly trust: Trust | undefined;
  /** Another host tells the reasons of its checks only to an operator. */
  readonly auth?: ClientAuth | undefined;
}

interface Answer {
  readonly context: string;
  readonly endpoint: string;
  readonly peer_id?: string | undefined;
  readonly status: "ok" | "ready" | "not_ready" | "no_answer";
  readonly reason?: string;
  readonly checks?: Readiness["checks"];
}

export default class Health extends ClusterCommand {
  static override summary = "Check whether agents are running, or with --readyz whether they are ready.";
  static override description =
    "Asks all agents of the current cluster, or the one at --url. An agent only has to answer at one of its endpoints. A peer that this host cannot dial is asked through the others, which needs a credential. Without a configuration, root asks through this host's agent. It waits 1.4 s for each connection, or as long as --timeout says. Exit codes: 0 all are healthy, " +
    "1 one is not ready, 4 none answered, 6 some did not answer.";
  static override examples = ["arctic health --url https://10.0.0.1:8080", "arctic health --readyz --all-contexts"];
  static override flags = {
    readyz: Flags.boolean({
      summary: "Show the readiness checks. Their reasons need a credential, except on the agent's host.",
    }),
    "all-contexts": Flags.boolean({ summary: "Check the agents of all configured clusters.", exclusive: ["url"] }),
  };

  async run(): Promise<void> {
    const { flags } = await this.parse(Health);
    const config = readConfig(configPathOf(flags));
    const timeoutMs = timeoutMsOf(flags, config);
    const askOne = async (agent: Target): Promise<Answer> => ({
      ...(await ask(agent, flags.readyz, timeoutMs, acceptTimeoutMsOf(flags, config))),
      peer_id: agent.peerId,
    });
    const askAll = async (agents: readonly Target[]) => {
      const byPeer = [...Map.groupBy(agents, ({ peerId }) => peerId).values()];
      const all = await Promise.all(byPeer.map((endpoints) => Promise.all(endpoints.map(askOne))));
      return all.flatMap(withoutUnusedEndpoints);
    };
    const isLocal =
      flags.url === undefined && Object.keys(config.clusters).length === 0 && localAccess(flags) !== undefined;
    const direct = isLocal
      ? [await askOne(localTarget(flags))]
      : await askAll(agentsToAsk(config, flags, flags["all-contexts"]));
    const byContext = [...Map.groupBy(direct, ({ context }) => context).values()];
    const answers =
      flags.url === undefined
        ? (await Promise.all(byContext.map((some) => this.#withMembers(some, flags, config)))).flat()
        : direct;
    this.print(flags, { agents: answers }, () => answersTable(answers));
    process.exitCode = exitCodeOf(answers);
  }

  /** Lets an agent that has answered speak for the members that have not. Without a credential, returns the same answers. */
  async #withMembers(
    direct: Answer[],
    flags: GlobalFlags & { readonly readyz: boolean },
    config: Config,
  ): Promise<Answer[]> {
    const answered = direct.filter(({ status }) => status !== "no_answer");
    const [first] = answered;
    if (first === undefined) return direct;
    try {
      const cluster = Object.values(config.clusters).find(({ peers }) =>
        peers.some(({ peer_id }) => peer_id === first.peer_id),
      );
      const session = await this.connect(cluster ? { ...flags, url: first.endpoint } : flags);
      const peers = await session.client.allPeers();
      savePeers({ ...session, cluster }, peers);
      const others = peers.filter(
        (peer) => isAgent(peer) && !peer.is_local && !answered.some(({ peer_id }) => peer_id === peer.id),
      );
      const reports = others.map(async (peer): Promise<Answer> => {
        const silent = direct.find(({ peer_id }) => peer_id === peer.id);
        const row = {
          context: first.context,
          endpoint: silent?.endpoint ?? `https://${peer.address ?? peer.addresses[0]}`,
          peer_id: peer.id,
        };
        if (isPeerDown(peer)) return silent ?? { ...row, status: "no_answer", reason: `${peer.name} is down` };
        const reason = `${peer.name}, as the cluster sees it`;
        // A recovery token is not relayed.
        if (session.auth.type === "recovery") return { ...row, status: "ok", reason };
        const member = session.client.viaPeer(peer.id);
        const asked = member
          .getPeer(peer.id)
          .then(
            async (): Promise<Pick<Answer, "status" | "checks">> =>
              flags.readyz ? member.getReady() : { status: "ok" as const },
          );
        return asked.then(
          (found) => ({ ...row, ...found, reason }),
          (error: unknown) => silent ?? { ...row, status: "no_answer", reason: messageOf(error) },
        );
      });
      return [...answered, ...(await Promise.all(reports))];
    } catch (error) {
      if (failureFromClient(error) instanceof Failure) return direct;
      throw error;
    }
  }
}

function localTarget(flags: GlobalFlags): Target {
  const { url = "", tlsFingerprint = "" } = localAccess(flags) ?? {};
  return { context: "this host", endpoint: url, trust: pinned(tlsFingerprint) };
}

function agentsToAsk(config: Config, flags: GlobalFlags, isEveryContext: boolean): Target[] {
  const current = currentCluster(config);
  if (flags.url !== undefined) {
    const trust = givenTrust(flags);
    // A given token is a secret, so it needs a verified agent. A credential only signs this request.
    const auth = (trust && givenAuth(flags)) ?? (current && credentialsOf(current));
    return [{ context: "--url", endpoint: checkedEndpoint(flags.url).text, trust, auth }];
  }
  const clusters = isEveryContext ? Object.values(config.clusters) : current === undefined ? [] : [current];
  if (clusters.length === 0) {
    throw configFailure(
      "no cluster is configured.",
      "Add --url to check one agent, or create a cluster with arctic init.",
    );
  }
  return clusters.flatMap((cluster) => targetsOf(cluster, flags));
}

function targetsOf(cluster: KnownCluster, flags: GlobalFlags): Target[] {
  return endpointsOf(cluster).flatMap((endpoint) => {
    // Two sites can have the same LAN address. In that case, pin the peer's certificate to tell which site answered.
    const peers = cluster.peers.filter(({ endpoints }) => endpoints.includes(endpoint));
    return peers.map(({ peer_id, tls_fingerprint }) => ({
      context: cluster.name ?? cluster.cluster_id,
      endpoint: checkedEndpoint(endpoint).text,
      peerId: peer_id,
      auth: credentialsOf(cluster),
      trust: givenTrust(flags) ?? (peers.length > 1 ? pinned(tls_fingerprint) : trustOfCluster(cluster)),
    }));
  });
}

/**
 * Drops a peer's silent endpoints if another endpoint answered. A gateway also announces its LAN address, which other
 * sites cannot reach.
 */
function withoutUnusedEndpoints(answersOfPeer: readonly Answer[]): readonly Answer[] {
  const answered = answersOfPeer.filter(({ status }) => status !== "no_answer");
  return answered.length === 0 ? answersOfPeer : answered;
}

async function ask(agent: Target, isReadiness: boolean, timeoutMs: number, acceptTimeoutMs: number): Promise<Answer> {
  const { context, endpoint } = agent;
  try {
    await requireListening(endpoint, acceptTimeoutMs);
    const trust = agent.trust ?? (await trustOnFirstUse(endpoint, timeoutMs));
    const client = openClient({ endpoints: [endpoint], timeoutMs, trust });
    if (!isReadiness) return { context, endpoint, status: (await client.getLive()).status };
    const operator = agent.auth && openClient({ endpoints: [endpoint], timeoutMs, trust, auth: agent.auth });
    const { status, checks } = await (operator ?? client).getReady();
    return { context, endpoint, status, checks };
  } catch (error) {
    const failure = failureFromClient(error);
    if (!(failure instanceof Failure)) throw error;
    return { context, endpoint, status: "no_answer", reason: failure.message };
  }
}

async function trustOnFirstUse(endpoint: string, timeoutMs: number): Promise<Trust | undefined> {
  if (!checkedEndpoint(endpoint).isTls) return undefined;
  return pinned(await fetchTlsFingerprint(endpoint, timeoutMs));
}

function answersTable(answers: readonly Answer[]): string {
  const rows = answers.flatMap((answer) => [
    { ...answer, check: "" },
    ...(answer.checks ?? []).map((check) => ({
      context: "",
      endpoint: "",
      check: check.name,
      status: check.status,
      reason: check.reason,
    })),
  ]);
  return table(
    [
      { head: "context", cell: (row) => row.context },
      { head: "endpoint", cell: (row) => row.endpoint },
      { head: "check", cell: (row) => row.check },
      { head: "status", cell: (row) => row.status.replace("_", " ") },
      { head: "reason", cell: (row) => row.reason ?? "" },
    ],
    rows,
  );
}

function exitCodeOf(answers: readonly Answer[]): ExitCode {
  const silent = answers.filter((answer) => answer.status === "no_answer").length;
  if (silent === answers.length) return EXIT.connection;
  if (silent > 0) return EXIT.partial;
  return answers.some((answer) => answer.status === "not_ready") ? EXIT.general : EXIT.ok;
}
