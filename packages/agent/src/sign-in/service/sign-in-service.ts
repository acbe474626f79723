import type { Delegation } from "@arctic/core/access";
import { type Fault, fault } from "@arctic/core/faults";
import { DELEGATION, DEVICE_LOG } from "@arctic/core/internal";
import { messageOf } from "@arctic/core/internal/base";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { PeerNotice } from "../../peer/peer-notice.ts";
import type {
  DelegatedControl,
  IssuerCheck,
  ProviderClient,
  SignInControl,
  SignInState,
} from "../../peer/sign-in-control.ts";
import { withdrawEverybody } from "../people/directory.ts";
import { SecretStore } from "../people/secret-store.ts";
import { checkIssuer } from "../provider/provider.ts";
import { DelegatedService, type ServiceParts } from "./delegated-service.ts";

const DEBOUNCE_MS = 50;
const CHECK_MS = 500;
const RETRY_MS = 5_000;
const DECISION_KINDS = ["policy", "credential", "rotation", "admission", "revocation", DEVICE_LOG];

/** Runs the sign-in page and the renewals while the delegation lists this gateway, and cleans up afterwards. */
export class SignInService implements SignInControl {
  readonly #parts: ServiceParts;
  #peer: LocalPeer | undefined;
  #running: DelegatedService | undefined;
  #fault: Fault | undefined;
  #cancel: (() => void) | undefined;
  #isSynced = false;
  #isStopped = false;
  /** Called when {@link faults} has changed. */
  onFaultsChange: () => void = () => undefined;

  /** @param path the file for secrets and tokens */
  constructor(path: string, parts: Omit<ServiceParts, "store" | "onFaultsChange">) {
    this.#parts = { ...parts, store: new SecretStore(path, parts.log), onFaultsChange: () => this.onFaultsChange() };
  }

  get faults(): Fault[] {
    return this.#fault === undefined ? (this.#running?.faults ?? []) : [this.#fault];
  }

  start(peer: LocalPeer): void {
    this.#peer = peer;
    peer.subscribe((notice) => {
      if (mayChangeDecisions(notice)) this.#schedule(peer, DEBOUNCE_MS);
    });
    // Neighbours may have newer versions of this gateway's records than its own disk.
    void peer.initialSync().then(() => {
      this.#isSynced = true;
      if (!this.#isStopped) this.#follow(peer);
    });
  }

  /** Call this before the peer stops. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#cancel?.();
    await this.#running?.drain();
  }

  close(): void {
    this.#parts.store.close();
  }

  setSecret({ secret, ...client }: ProviderClient & { readonly secret: string | undefined }): void {
    // Apply a delegation that has just ended first, because that erases the old client's secret.
    this.#catchUp();
    this.#parts.store.setSecret(client, secret || undefined);
    if (this.#running !== undefined && isSameClient(this.#running.delegation, client)) this.#running.secretChanged();
  }

  delegated(): DelegatedControl | undefined {
    this.#catchUp();
    return this.#running;
  }

  checkIssuer(issuer: string): Promise<IssuerCheck> {
    return checkIssuer(issuer);
  }

  state(): SignInState {
    this.#catchUp();
    const delegation = this.#peer && ownDelegation(this.#peer);
    const held = delegation && this.#peer?.restoreHold.fault;
    const has_secret = delegation !== undefined && this.#parts.store.secretOf(delegation) !== undefined;
    const { port, provider = "unknown" } = this.#running?.state ?? {};
    return { is_delegated: delegation !== undefined, port, has_secret, provider, faults: held ? [held] : this.faults };
  }

  #catchUp(): void {
    if (this.#peer !== undefined && this.#isSynced && !this.#isStopped) this.#follow(this.#peer);
  }

  #schedule(peer: LocalPeer, delayMs: number): void {
    if (!this.#isSynced || this.#isStopped) return;
    this.#cancel ??= peer.clock.after(delayMs, () => {
      this.#cancel = undefined;
      this.#follow(peer);
    });
  }

  #follow(peer: LocalPeer): void {
    const before = { fault: this.#fault, running: this.#running };
    try {
      // A restored gateway would renew the leases of removed people, and overwrite its own later records.
      if (peer.restoreHold.isHolding) this.#schedule(peer, CHECK_MS);
      else this.#apply(peer, ownDelegation(peer));
      this.#fault = undefined;
    } catch (error) {
      if (this.#fault === undefined) this.#parts.log.error("sign_in.not_stored", { reason: messageOf(error) });
      this.#fault = fault("sign_in_failed", { cause: "not_stored", error: messageOf(error) });
      this.#schedule(peer, RETRY_MS);
    }
    if (before.fault !== this.#fault || before.running !== this.#running) this.onFaultsChange();
  }

  #apply(peer: LocalPeer, delegation: Delegation | undefined): void {
    const { store, log } = this.#parts;
    if (
      this.#running !== undefined &&
      (delegation === undefined || !isSameClient(this.#running.delegation, delegation))
    ) {
      this.#running.stop();
      this.#running = undefined;
      log.info("sign_in.closed");
    }
    if (delegation !== undefined) {
      if (this.#running === undefined) store.use(delegation);
      this.#running ??= new DelegatedService(peer, delegation, this.#parts);
      this.#running.update(delegation);
    } else if (peer.moveHold.isHolding) {
      // A merge carries the delegation over, and its record has yet to arrive.
      this.#schedule(peer, CHECK_MS);
    } else if (hasEnded(peer)) {
      store.use(undefined);
      withdrawEverybody(peer);
    }
  }
}

function mayChangeDecisions(notice: PeerNotice): boolean {
  if (notice.type !== "applied") return notice.type === "cluster_changed";
  return notice.dropped.length > 0 || notice.records.some(({ kind }) => DECISION_KINDS.includes(kind));
}

/** Returns the delegation if it lists this gateway. */
function ownDelegation({ policy: { delegation }, identity, node }: LocalPeer): Delegation | undefined {
  const isListed = delegation?.gateways.some(({ peer_id }) => peer_id === identity.peerId);
  return isListed && node.cluster.standing === "member" ? delegation : undefined;
}

/**
 * False if the delegation has terms that this release cannot read. An upgrade then brings the people back. Also false
 * without any policy, as after a crash in the middle of a merge.
 */
function hasEnded({ policy, node }: LocalPeer): boolean {
  const isUnreadable = policy.delegation === undefined && policy.recordOf(DELEGATION)?.body.value !== undefined;
  return !isUnreadable && node.registry.live("policy").length > 0 && node.cluster.standing === "member";
}

function isSameClient(a: ProviderClient, b: ProviderClient): boolean {
  return a.issuer === b.issuer && a.client_id === b.client_id;
}
