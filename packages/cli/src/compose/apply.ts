import { ApiError, type Client, ConnectionError, type Peer, type Service } from "@arctic/client";
import { changesOf, titleOf } from "@arctic/controlplane";
import type { License } from "@arctic/core";
import { observeAccess } from "../access/observe.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { bootstrapHost, explainOwnLicense } from "../session/bootstrap.ts";
import { failureFromClient } from "../session/client-failure.ts";
import { credentialsOf, openClient, pinned, trustOfCluster } from "../session/clients.ts";
import { isEnded, isPeerDown } from "../session/pick.ts";
import { knownPeerFrom } from "../session/update-config.ts";
import { waitUntil } from "../session/wait-until.ts";
import { say, showProgress } from "../view/output.ts";
import { withPeerIds } from "./access-changes.ts";
import {
  closesApi,
  composePlan,
  isPeerStep,
  isServiceStep,
  type ObservedPeer,
  type Step,
  serviceBody,
  serviceChange,
} from "./plan.ts";
import { type AccessStep, isAccessStep, planAccess } from "./policy/plan.ts";
import { type Access, addressOf, type Hub, isKnownIn, type Prepared } from "./prepare.ts";
import { elapsedText, stepText } from "./step-text.ts";

export interface ApplyOptions {
  readonly access: Access;
  /** Needed to bootstrap a peer. */
  readonly license: License | undefined;
  readonly licenseKeyPath?: string | undefined;
  readonly isPruning: boolean;
  readonly isIgnoringUnreachable: boolean;
  /** The ids of the changes that the plan may undo. */
  readonly undo: readonly string[];
}

export interface Applied {
  readonly clusterId: string | undefined;
  readonly done: readonly Step[];
  /** The items skipped because of a revoked key or an unreachable peer. */
  readonly failed: readonly { readonly text: string; readonly reason: string }[];
  /** The names of the members that are down, and therefore do not have the changes yet. */
  readonly down: readonly string[];
}

/** Applies the plan. The next run resumes an interrupted plan. A thrown Failure lists the completed steps. */
export async function applyPlan(prepared: Prepared, options: ApplyOptions): Promise<Applied> {
  const runner = new PlanRunner(prepared, options);
  try {
    return await runner.run();
  } catch (error) {
    const failure = failureFromClient(error, false);
    if (!(failure instanceof Failure)) throw failure;
    const done = runner.done.map(stepText);
    const made = `${done.length} of ${prepared.plan.steps.length} steps were completed${done.length === 0 ? "" : ", those marked ✓"}.`;
    const next = [failure.next, made].filter(Boolean).join(" ");
    throw new Failure(failure.exitCode, failure.code, failure.message, {
      next,
      details: { ...(failure.details as object), done },
    });
  }
}

class PlanRunner {
  readonly #prepared: Prepared;
  readonly #options: ApplyOptions;
  readonly #idByName = new Map<string, Peer["id"]>();
  readonly #keyByName = new Map<string, string>();
  readonly #clientByName = new Map<string, Client>();
  readonly done: Step[] = [];
  readonly #failed: { text: string; reason: string }[] = [];
  readonly #down: Set<string>;
  readonly #unchecked = new Set<string>();
  #hub: Hub | undefined;

  constructor(prepared: Prepared, options: ApplyOptions) {
    this.#prepared = prepared;
    this.#options = options;
    this.#hub = prepared.hub;
    this.#down = new Set(prepared.plan.down);
    for (const [name, peer] of prepared.observed.peerByName) {
      if (peer.type === "member") this.#idByName.set(name, peer.peer.id);
    }
    for (const [name, probe] of prepared.probes) {
      if (probe.type === "peer") this.#keyByName.set(name, probe.identity.public_key);
    }
  }

  async run(): Promise<Applied> {
    const { steps, unreachable, access } = this.#prepared.plan;
    this.#failed.push(...access.skipped);
    for (const { peer, reason } of unreachable) this.#failed.push({ text: `peer ${peer}`, reason });
    const joins = steps.filter((step) => step.type === "bootstrap" || step.type === "add");
    const rest = steps.filter((step) => step.type !== "bootstrap" && step.type !== "add" && !closesApi(step));
    const { store } = this.#options.access;
    // Save the cluster first, so that the next run finds it if this run is interrupted.
    if (joins.length > 0 && store.canSave && this.#hub?.cluster !== undefined)
      store.save(this.#hub.cluster, "make_current");
    for (const step of joins) await this.#attempt([step], () => this.#do(step));
    if (joins.length > 0) await this.#wait("every peer knows every other", () => this.#missingPeers());
    // The plan lists a service's step before the change set only if the set depends on the step.
    const early = rest.slice(0, Math.max(0, rest.findIndex(isAccessStep))).filter(isServiceStep);
    for (const step of early) await this.#attempt([step], () => this.#do(step));
    await this.#applyAccess(rest.filter(isAccessStep));
    for (const step of rest)
      if (!isAccessStep(step) && !early.includes(step)) await this.#attempt([step], () => this.#do(step));
    if (rest.length > 0) await this.#wait("every peer holds the new state", () => this.#missingServices());
    await this.#savePeers();
    // Close the APIs last, and the hub's at the very end: an internal peer refuses requests, and the hub relays them.
    const isHub = (step: Step) => Number("peer" in step && step.peer === this.#hub?.name);
    for (const step of steps.filter(closesApi).sort((a, b) => isHub(a) - isHub(b)))
      await this.#attempt([step], () => this.#do(step));
    return { clusterId: this.#hub?.cluster?.cluster_id, done: this.done, failed: this.#failed, down: [...this.#down] };
  }

  async #applyAccess(steps: readonly AccessStep[]): Promise<void> {
    if (steps.length === 0) return;
    const resolved = steps.map((step) => ({ ...step, step: withPeerIds(step, (name) => this.#idOf(name)) }));
    const { client } = this.#requireHub();
    const changes = changesOf(resolved.map(({ step }) => step));
    await this.#attempt(resolved, () => client.applyChanges(changes, { undo: this.#options.undo }));
  }

  /** Sends the request for one step, or for the steps of a change set. */
  async #attempt(steps: readonly Step[], send: () => Promise<unknown>): Promise<void> {
    const startedAt = Date.now();
    const texts = steps.map(stepText);
    const report = (mark: string, more = "") => say(texts.map((text) => `  ${mark}  ${text}`).join("\n") + more);
    showProgress(texts.length === 1 ? `${texts[0]}` : `${texts.length} changes to networks, devices and rules`);
    const skip = (reason: string): void => {
      report("✗", `: ${reason}`);
      this.#failed.push(...texts.map((text) => ({ text, reason })));
    };
    const [down] = steps.flatMap((step) => this.#prepared.plan.blocked.get(step) ?? []);
    if (down !== undefined) return skip(`${down} is down`);
    try {
      await send();
    } catch (error) {
      // No later step depends on a peer's own step. After a ConnectionError, the hub itself may be down.
      const isOwnStep = error instanceof ApiError && steps.every(isPeerStep);
      if (isUnreachable(error) && (isOwnStep || this.#options.isIgnoringUnreachable)) return skip(error.message);
      report("✗");
      throw error;
    }
    this.done.push(...steps);
    report("✓", ` (${elapsedText(Date.now() - startedAt)})`);
  }

  async #do(step: Step): Promise<void> {
    switch (step.type) {
      case "bootstrap":
        return this.#bootstrap(step);
      case "add":
        return this.#add(step);
      case "update_peer":
        await this.#requireHub().client.updatePeer(this.#idOf(step.peer), step.change);
        return;
      case "create_service": {
        const { service } = step;
        const ids = { source: this.#idOf(service.source_peer), target: this.#idOf(service.target_peer) };
        const client = await this.#ownerClient(service.source_peer);
        await client.ifNew().createService(serviceBody(service, ids), { undo: this.#options.undo });
        return;
      }
      case "update_service": {
        const client = await this.#ownerClient(step.service.source_peer);
        const change = serviceChange(step.service, this.#idOf(step.service.target_peer));
        await client.ifMatch(step.current.etag).updateService(step.id, change, { undo: this.#options.undo });
        return;
      }
      case "delete_service": {
        const seen = this.#prepared.observed.services.find(({ id }) => id === step.id);
        await this.#requireHub().client.ifMatch(seen?.etag).deleteService(step.id);
        return;
      }
      case "approve_service":
        return this.#requireHub().client.approveService(step.current);
    }
  }

  async #bootstrap(step: Extract<Step, { type: "bootstrap" }>): Promise<void> {
    const { access, license } = this.#options;
    if (license === undefined) throw new Error("a bootstrap was planned without a license");
    const probe = this.#prepared.probes.get(step.peer);
    const shown = probe?.type === "not_bootstrapped" ? probe.fingerprint : undefined;
    if (shown !== undefined && access.trust === undefined) {
      say(`     ${step.peer} has the certificate SHA-256 ${shown}, which is trusted from now on`);
    }
    const { reply, cluster } = await bootstrapHost({
      url: `https://${step.address}`,
      licenseKeyPath: this.#options.licenseKeyPath,
      body: {
        license,
        name: step.peer,
        addresses: [step.address],
        ...(step.role === "joiner" ? { accept_key: this.#requireHub().publicKey } : {}),
      },
      trust: access.trust ?? (shown === undefined ? undefined : pinned(shown)),
      auth: access.given?.type === "recovery" ? access.given : { type: "none" },
      timeoutMs: access.timeoutMs,
    }).catch(explainOwnLicense);
    // This is the only copy of the secret, so save it first.
    access.store.save(cluster, step.role === "founder" ? "make_current" : "leave_current");
    this.#keyByName.set(step.peer, reply.peer_public_key);
    if (step.role === "joiner") return;
    this.#idByName.set(step.peer, reply.peer_id);
    const auth = credentialsOf(cluster);
    const trust = access.trust ?? pinned(reply.tls_fingerprint);
    this.#hub = {
      name: step.peer,
      publicKey: reply.peer_public_key,
      client: openClient({ endpoints: [step.address], trust, auth, timeoutMs: access.timeoutMs }),
      auth,
      cluster,
    };
  }

  async #add({ peer: name, address }: Extract<Step, { type: "add" }>): Promise<void> {
    const { client } = this.#requireHub();
    await this.#reopen(name, address);
    const key = this.#keyByName.get(name);
    const added = await client.addPeer({ address, name, expect_key: key });
    this.#idByName.set(name, added.id);
    await waitUntil(`the link to ${name}`, async () => {
      const peer = await client.getPeer(added.id);
      return peer.state === "connected" || peer.state === "idle" ? [] : [`${name} is ${peer.state}`];
    });
  }

  /** Allows the cluster to add a standalone peer that an earlier run or the operator bootstrapped. */
  async #reopen(name: string, address: string): Promise<void> {
    const { store, timeoutMs } = this.#options.access;
    const probe = this.#prepared.probes.get(name);
    if (probe?.type !== "peer") return;
    const own = store.clusters().find((cluster) => isKnownIn(cluster, probe.identity));
    if (own?.peers.length !== 1) return;
    const client = openClient({
      endpoints: [address],
      trust: trustOfCluster(own),
      auth: credentialsOf(own),
      timeoutMs,
    });
    await client.reopen({ accept_key: this.#requireHub().publicKey });
  }

  /** Lists the peers that do not know all other peers yet. */
  async #missingPeers(): Promise<string[]> {
    const members = await this.#requireHub().client.allPeers();
    const unknownAmong = (peers: readonly Peer[]) =>
      [...this.#idByName]
        .filter(([, id]) => !peers.some((peer) => peer.id === id))
        .map(([name]) => `does not know ${name} yet`);
    const missing = await this.#askAll(members, async (client) =>
      unknownAmong((await client.allPeers()).filter((peer) => !isEnded(peer))),
    );
    return [...unknownAmong(members).map((text) => `${this.#requireHub().name}: ${text}`), ...missing];
  }

  /** Lists the peers whose services, networks or rules do not match the file yet. */
  async #missingServices(): Promise<string[]> {
    const { compose, plan } = this.#prepared;
    if (compose.services.length === 0 && !plan.steps.some(isAccessStep) && !this.#options.isPruning) return [];
    const members = await this.#requireHub().client.allPeers();
    return this.#askAll(members, async (client) =>
      [...this.#stepsLeft(members, await client.allServices()), ...(await this.#accessLeft(client))].map(
        (step) => `does not have this yet: ${stepText(step)}`,
      ),
    );
  }

  /** Collects what each member in the file still lacks. Errors are included, because they can be temporary. */
  async #askAll(members: readonly Peer[], ask: (client: Client) => Promise<string[]>): Promise<string[]> {
    const missing = [...this.#idByName].map(async ([name, id]) => {
      const peer = members.find((candidate) => candidate.id === id);
      // Skip internal peers, which accept relayed changes but do not answer queries.
      if (peer?.api_access === "internal" && name !== this.#hub?.name) return [];
      if (peer === undefined || (this.#options.isIgnoringUnreachable && isPeerDown(peer))) return [];
      if (isPeerDown(peer) && this.#prepared.probes.get(name)?.type === "silent") this.#down.add(name);
      if (this.#down.has(name) || this.#unchecked.has(name)) return [];
      try {
        return (await ask(this.#clientFor(name, peer))).map((text) => `${name}: ${text}`);
      } catch (error) {
        // A relayed request has the hub's time, which this peer will refuse however long the CLI waits.
        if (error instanceof ApiError && error.code === "TOKEN_EXPIRED") {
          say(`  !  cannot check ${name}: its clock differs too much from the answering agent's clock`);
          this.#unchecked.add(name);
          return [];
        }
        if (error instanceof ConnectionError || error instanceof ApiError) return [`${name}: ${error.message}`];
        throw error;
      }
    });
    return (await Promise.all(missing)).flat();
  }

  /** Returns the changes to networks and rules that a peer still lacks. Returns none if it knows no networks. */
  async #accessLeft(client: Client): Promise<Step[]> {
    const titleIn = ({ step }: AccessStep) =>
      titleOf({ type: step.type, settings: step.wanted ?? step.present?.settings ?? {} });
    const made = new Set(this.done.filter(isAccessStep).map(titleIn));
    const observed = made.size === 0 ? undefined : await observeAccess(client);
    if (observed === undefined) return [];
    const { compose } = this.#prepared;
    const { steps } = planAccess(compose, observed, (name) => this.#idByName.get(name), this.#options.isPruning);
    return steps.filter((step) => made.has(titleIn(step)));
  }

  /** Returns the steps that are still needed to make these services match the file. */
  #stepsLeft(members: readonly Peer[], services: readonly Service[]): Step[] {
    const { compose } = this.#prepared;
    const peerByName = new Map(
      compose.peers.map(({ name }): [string, ObservedPeer] => {
        const peer = members.find((candidate) => candidate.id === this.#idByName.get(name));
        return [name, peer === undefined ? { type: "unreachable", reason: "" } : { type: "member", peer }];
      }),
    );
    if (compose.omitsServices) return [];
    const { version, peers, server } = compose;
    const withoutAccess = { version, peers, server, services: compose.services };
    const left = composePlan(withoutAccess, { peerByName, services }, { isPruning: this.#options.isPruning }).steps;
    const skipped = new Set(this.#failed.map(({ text }) => text));
    return left.filter((step) => isServiceStep(step) && !skipped.has(stepText(step)));
  }

  async #wait(what: string, missing: () => Promise<readonly string[]>): Promise<void> {
    const startedAt = Date.now();
    showProgress(`waiting until ${what}`);
    await waitUntil(`the wait until ${what}`, missing);
    const others = [...this.#down, ...this.#unchecked];
    const except = others.length === 0 ? "" : `, except ${others.join(", ")}`;
    say(`  ✓  ${what}${except} (${elapsedText(Date.now() - startedAt)})`);
  }

  /** Saves the endpoints and certificates of all peers. */
  async #savePeers(): Promise<void> {
    const hub = this.#hub;
    const { store } = this.#options.access;
    if (hub?.cluster === undefined || !store.canSave) return;
    const members = await hub.client.allPeers();
    const { compose } = this.#prepared;
    const known = members.flatMap(knownPeerFrom).map((peer) => {
      const name = [...this.#idByName].find(([, id]) => id === peer.peer_id)?.[0];
      return name === undefined
        ? peer
        : { ...peer, endpoints: [...new Set([addressOf(compose, name), ...peer.endpoints])] };
    });
    store.saveMembers(hub.cluster, known);
  }

  async #ownerClient(name: string): Promise<Client> {
    return this.#clientFor(name, await this.#requireHub().client.getPeer(this.#idOf(name)));
  }

  /**
   * Returns a client for a peer in the file. The hub relays the calls if the peer cannot be called directly.
   * @param peer the hub's record of the peer. A new peer's record may have no fingerprint yet.
   */
  #clientFor(name: string, peer: Peer): Client {
    const hub = this.#requireHub();
    const existing = name === hub.name ? hub.client : this.#clientByName.get(name);
    if (existing !== undefined) return existing;
    const { compose, probes } = this.#prepared;
    // A recovery token works on one host only.
    const isDirect = probes.get(name)?.type !== "silent" && peer.api_access === "full" && hub.auth.type !== "recovery";
    if (peer.tls_fingerprint === undefined) return hub.client.viaPeer(peer.id);
    const { timeoutMs } = this.#options.access;
    const trust = pinned(peer.tls_fingerprint);
    const client = isDirect
      ? openClient({ endpoints: [addressOf(compose, name)], trust, auth: hub.auth, timeoutMs })
      : hub.client.viaPeer(peer.id);
    this.#clientByName.set(name, client);
    return client;
  }

  #requireHub(): Hub {
    if (this.#hub !== undefined) return this.#hub;
    throw new Failure(
      EXIT.connection,
      "PEER_UNREACHABLE",
      "no cluster exists yet, because the first peer could not be bootstrapped.",
    );
  }

  #idOf(name: string): Peer["id"] {
    const id = this.#idByName.get(name);
    if (id !== undefined) return id;
    throw new ConnectionError(addressOf(this.#prepared.compose, name), `${name} is not a member of the cluster`, false);
  }
}

function isUnreachable(error: unknown): error is ConnectionError | ApiError {
  return error instanceof ConnectionError || (error instanceof ApiError && error.code === "PEER_UNREACHABLE");
}
