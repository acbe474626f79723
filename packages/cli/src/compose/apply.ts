import { ApiError, ConnectionError, type Peer, type Service } from "@arctic/agent/client";
import type { License } from "@arctic/core";
import { EXIT, Failure } from "../host/failure.ts";
import { bootstrapHost } from "../session/bootstrap.ts";
import { credentialsOf, openClient, pinned, trustIn } from "../session/clients.ts";
import { isEnded } from "../session/pick.ts";
import { knownPeerFrom } from "../session/save-peers.ts";
import { type Access, addressOf, type Hub, isKnownIn } from "./observe.ts";
import { composePlan, type ObservedPeer, type Step, serviceBody, serviceChange } from "./plan.ts";
import type { Prepared } from "./prepare.ts";
import { stepText } from "./step-text.ts";
import { Views } from "./views.ts";
import { askedOf, waitUntil } from "./wait.ts";

export interface ApplyOptions {
  readonly access: Access;
  /** Needed to bootstrap a peer. */
  readonly license: License | undefined;
  readonly isPruning: boolean;
  readonly isIgnoringUnreachable: boolean;
  /** Writes a line for the operator. */
  readonly report: (line: string) => void;
  /** Shows on a terminal what is in progress. */
  readonly begin: (text: string) => void;
}

export interface Applied {
  readonly clusterId: string | undefined;
  readonly done: readonly Step[];
  /** Skipped steps, with `isIgnoringUnreachable`. */
  readonly failed: readonly { readonly text: string; readonly reason: string }[];
}

const SETTLE_LIMIT_MS = 60_000;

/** Carries out the plan. If it is interrupted, the next run continues from there. */
export function applyPlan(prepared: Prepared, options: ApplyOptions): Promise<Applied> {
  return new Run(prepared, options).all();
}

class Run {
  readonly #prepared: Prepared;
  readonly #options: ApplyOptions;
  readonly #idByName = new Map<string, Peer["id"]>();
  readonly #keyByName = new Map<string, string>();
  readonly #done: Step[] = [];
  readonly #failed: { text: string; reason: string }[] = [];
  #hub: Hub | undefined;
  #views: Views | undefined;

  constructor(prepared: Prepared, options: ApplyOptions) {
    this.#prepared = prepared;
    this.#options = options;
    this.#hub = prepared.hub;
    for (const [name, peer] of prepared.observed.peerByName) {
      if (peer.type === "member") this.#idByName.set(name, peer.peer.id);
    }
    for (const [name, probe] of prepared.probes) {
      if (probe.type === "peer") this.#keyByName.set(name, probe.identity.public_key);
    }
  }

  async all(): Promise<Applied> {
    const { steps, unreachable } = this.#prepared.plan;
    for (const { peer, reason } of unreachable) this.#failed.push({ text: `peer ${peer}`, reason });
    const joins = steps.filter((step) => step.type === "bootstrap" || step.type === "add");
    const rest = steps.filter((step) => step.type !== "bootstrap" && step.type !== "add");
    const { store } = this.#options.access;
    // If this run is interrupted, the next one finds the cluster here.
    if (joins.length > 0 && store.canSave && this.#hub?.cluster !== undefined)
      store.save(this.#hub.cluster, "make_current");
    for (const step of joins) await this.#attempt(step);
    if (joins.length > 0) await this.#wait("every peer knows every other", () => this.#unacquainted());
    for (const step of rest) await this.#attempt(step);
    if (rest.length > 0) await this.#wait("every peer holds the new state", () => this.#unsettled());
    await this.#keepPeers();
    return { clusterId: this.#hub?.cluster?.cluster_id, done: this.#done, failed: this.#failed };
  }

  async #attempt(step: Step): Promise<void> {
    const startedAt = Date.now();
    const text = stepText(step);
    this.#options.begin(text);
    try {
      await this.#do(step);
    } catch (error) {
      if (!this.#options.isIgnoringUnreachable || !isReachability(error)) {
        this.#options.report(`  ✗  ${text}`);
        throw error;
      }
      this.#failed.push({ text, reason: error.message });
      this.#options.report(`  ✗  ${text}: ${error.message}`);
      return;
    }
    this.#done.push(step);
    this.#options.report(`  ✓  ${text} (${secondsText(Date.now() - startedAt)})`);
  }

  async #do(step: Step): Promise<void> {
    switch (step.type) {
      case "bootstrap":
        return this.#bootstrap(step);
      case "add":
        return this.#add(step);
      case "update_peer":
        await this.#lead().client.updatePeer(this.#idOf(step.peer), step.change);
        return;
      case "create_service": {
        const { service } = step;
        const ids = { source: this.#idOf(service.source_peer), target: this.#idOf(service.target_peer) };
        const client = await this.#clientOf(service.source_peer);
        await client.createService(serviceBody(service, ids));
        return;
      }
      case "update_service": {
        const client = await this.#clientOf(step.service.source_peer);
        await client.updateService(step.id, serviceChange(step.service, this.#idOf(step.service.target_peer)));
        return;
      }
      case "delete_service":
        await this.#lead().client.deleteService(step.id);
        return;
    }
  }

  async #bootstrap(step: Extract<Step, { type: "bootstrap" }>): Promise<void> {
    const { access, license, report } = this.#options;
    if (license === undefined) throw new Error("a bootstrap was planned without a license");
    const probe = this.#prepared.probes.get(step.peer);
    const shown = probe?.type === "blank" ? probe.fingerprint : undefined;
    if (shown !== undefined && access.trust === undefined) {
      report(`     ${step.peer} has the certificate SHA-256 ${shown}, which is trusted from now on`);
    }
    const { reply, cluster } = await bootstrapHost({
      url: `https://${step.address}`,
      body: {
        license,
        name: step.peer,
        addresses: [step.address],
        ...(step.role === "joiner" ? { accept_key: this.#lead().publicKey } : {}),
      },
      trust: access.trust ?? (shown === undefined ? undefined : pinned(shown)),
      auth: access.given?.type === "recovery" ? access.given : { type: "none" },
      timeoutMs: access.timeoutMs,
    });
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
      peerId: reply.peer_id,
      client: openClient({ endpoints: [step.address], trust, auth, timeoutMs: access.timeoutMs }),
      auth,
      cluster,
    };
  }

  async #add({ peer: name, address }: Extract<Step, { type: "add" }>): Promise<void> {
    const { client } = this.#lead();
    await this.#reopen(name, address);
    const key = this.#keyByName.get(name);
    const added = await client.addPeer({ address, name, expect_key: key });
    this.#idByName.set(name, added.id);
    await waitUntil(`the link to ${name}`, SETTLE_LIMIT_MS, async () => {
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
    const client = openClient({ endpoints: [address], trust: trustIn(own), auth: credentialsOf(own), timeoutMs });
    await client.reopen({ accept_key: this.#lead().publicKey });
  }

  /** The peers that do not know all others yet. */
  async #unacquainted(): Promise<string[]> {
    const members = await this.#lead().client.allPeers();
    const missing = [...this.#idByName].map(async ([name, id]) => {
      const peer = members.find((candidate) => candidate.id === id);
      if (peer === undefined) return [`${this.#lead().name}: does not know ${name} yet`];
      if (this.#isAway(peer)) return [];
      return askedOf(name, async () => {
        const known = await this.#viewsOf().of(name, peer).allPeers();
        const missed = [...this.#idByName].filter(
          ([, other]) => !known.some((seen) => seen.id === other && !isEnded(seen)),
        );
        return missed.map(([other]) => `does not know ${other} yet`);
      });
    });
    return (await Promise.all(missing)).flat();
  }

  /** The peers whose state does not match the file yet. */
  async #unsettled(): Promise<string[]> {
    const { compose } = this.#prepared;
    const members = await this.#lead().client.allPeers();
    const missing = [...this.#idByName].map(async ([name, id]) => {
      const peer = members.find((candidate) => candidate.id === id);
      if (peer === undefined || this.#isAway(peer)) return [];
      return askedOf(name, async () => {
        const services = await this.#viewsOf().of(name, peer).allServices();
        return this.#stepsLeft(members, services).map((step) => `does not have this yet: ${stepText(step)}`);
      });
    });
    return compose.services.length === 0 && !this.#options.isPruning ? [] : (await Promise.all(missing)).flat();
  }

  /** The steps that a plan for these services would have. */
  #stepsLeft(members: readonly Peer[], services: readonly Service[]): Step[] {
    const { compose } = this.#prepared;
    const peerByName = new Map(
      compose.peers.map(({ name }): [string, ObservedPeer] => {
        const peer = members.find((candidate) => candidate.id === this.#idByName.get(name));
        return [name, peer === undefined ? { type: "unreachable", reason: "" } : { type: "member", peer }];
      }),
    );
    const left = composePlan(compose, { peerByName, services }, { isPruning: this.#options.isPruning }).steps;
    const given = new Set(this.#failed.map(({ text }) => text));
    return left.filter((step) => isServiceStep(step) && !given.has(stepText(step)));
  }

  async #wait(what: string, missing: () => Promise<readonly string[]>): Promise<void> {
    const startedAt = Date.now();
    this.#options.begin(`waiting until ${what}`);
    await waitUntil(`the wait until ${what}`, SETTLE_LIMIT_MS, missing);
    this.#options.report(`  ✓  ${what} (${secondsText(Date.now() - startedAt)})`);
  }

  /** Saves the endpoints and certificates of all peers. */
  async #keepPeers(): Promise<void> {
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

  /** Unreachable peers are not waited for, if that is allowed. */
  #isAway(peer: Peer): boolean {
    return this.#options.isIgnoringUnreachable && peer.state === "unreachable";
  }

  async #clientOf(name: string) {
    const peer = await this.#lead().client.getPeer(this.#idOf(name));
    return this.#viewsOf().of(name, peer);
  }

  #viewsOf(): Views {
    const { compose, probes } = this.#prepared;
    this.#views ??= new Views(compose, probes, this.#lead(), this.#options.access.timeoutMs);
    return this.#views;
  }

  #lead(): Hub {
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

function isServiceStep(step: Step): boolean {
  return step.type === "create_service" || step.type === "update_service" || step.type === "delete_service";
}

function isReachability(error: unknown): error is ConnectionError | ApiError {
  return error instanceof ConnectionError || (error instanceof ApiError && error.code === "PEER_UNREACHABLE");
}

function secondsText(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`;
}
