import type { SignInTest } from "@arctic/client/schema";
import type { PeerId } from "@arctic/core";
import type { Delegation } from "@arctic/core/access";
import { type Fault, fault, faultKey, faultText } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import type { TlsIdentity } from "@arctic/dataplane";
import type { Log } from "../../base/host/log.ts";
import type { StaticFiles } from "../../base/transport/static-files.ts";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { DelegatedControl, SignInState } from "../../peer/sign-in-control.ts";
import { Listener, type ListenerSettings } from "../page/listener.ts";
import type { PageParts } from "../page/page.ts";
import { Page } from "../page/page.ts";
import { Sessions } from "../page/sessions.ts";
import { Trials } from "../page/trials.ts";
import { Directory } from "../people/directory.ts";
import { Renewer } from "../people/renewer.ts";
import type { SecretStore } from "../people/secret-store.ts";
import { Provider } from "../provider/provider.ts";

export interface ServiceParts {
  readonly settings: ListenerSettings;
  readonly tls: TlsIdentity;
  /** The files of the page. */
  readonly files: Pick<StaticFiles, "at">;
  readonly statesOf: PageParts["statesOf"];
  readonly store: SecretStore;
  readonly log: Log;
  readonly onFaultsChange: () => void;
}

/** At a stop, running renewals get this long to return their new refresh tokens. */
const DRAIN_MS = 2_000;

/** The page and the renewals for one client of one provider. It runs from its construction until it is stopped. */
export class DelegatedService implements DelegatedControl {
  /** The current terms. They have the same issuer and client as at the start. */
  delegation: Delegation;
  readonly #peer: LocalPeer;
  readonly #parts: ServiceParts;
  readonly #provider: Provider;
  readonly #directory: Directory;
  readonly #trials: Trials;
  readonly #renewer: Renewer;
  readonly #listener: Listener;
  #round: Promise<void>;
  #cancelRound: (() => void) | undefined;
  #storageFault: Fault | undefined;
  #reported: readonly string[] = [];
  #isOpen = true;

  constructor(peer: LocalPeer, first: Delegation, parts: ServiceParts) {
    const { settings, tls, files, statesOf, store, log } = parts;
    const { clock } = peer;
    this.delegation = first;
    this.#peer = peer;
    this.#parts = parts;
    const delegation = (): Delegation => this.delegation;
    const sessions = new Sessions(clock);
    const provider = new Provider(first, () => store.secretOf(first), clock);
    const directory = new Directory({ peer, store, log, delegation, hasSession: (id) => sessions.isRecent(id) });
    const isBehindProxy = settings.isSignInBehindProxy === true;
    const isOpen = (): boolean => this.#isOpen;
    const trials = new Trials(peer, provider, delegation);
    const page = new Page({
      peer,
      trials,
      statesOf,
      log,
      directory,
      provider,
      sessions,
      files,
      isBehindProxy,
      delegation,
      isOpen,
    });
    this.#trials = trials;
    this.#provider = provider;
    this.#directory = directory;
    this.#renewer = new Renewer({ directory, provider, delegation, clock, log });
    this.#listener = new Listener(settings, tls, log, (request, response) => void page.answer(request, response));
    this.#round = this.#runRound();
  }

  get faults(): Fault[] {
    const { failure } = this.#renewer;
    const ofProvider = failure === undefined ? [] : [fault("sign_in_provider_failed", failure.facts)];
    return [...this.#listener.faults, ...[this.#storageFault ?? []].flat(), ...ofProvider, ...this.#directory.faults];
  }

  get state(): Pick<SignInState, "port" | "provider"> {
    const whileWorking = this.#provider.hasAnswered ? "reachable" : "unknown";
    return { port: this.#listener.port, provider: this.#renewer.failure === undefined ? whileWorking : "failing" };
  }

  /** Applies operators' decisions at once, such as a shorter lease or a revoked key. Throws if the disk fails. */
  update(delegation: Delegation): void {
    this.delegation = delegation;
    this.#directory.publish();
    this.#directory.recover();
  }

  createTest(): SignInTest {
    return this.#trials.create();
  }

  findTest(id: string): SignInTest | undefined {
    return this.#trials.find(id);
  }

  adopt(from: PeerId): number {
    return this.#directory.adopt(from);
  }

  secretChanged(): void {
    this.#provider.failure = undefined;
    this.#renewer.retry();
    void this.#provider.probe();
  }

  /** Closes the page, waits briefly for running renewals, and stops. */
  async drain(): Promise<void> {
    this.#close();
    this.#renewer.drain();
    await new Promise<void>((resolve) => {
      const cancel = this.#peer.clock.after(DRAIN_MS, resolve);
      void this.#round.then(cancel).then(resolve);
    });
    this.stop();
  }

  stop(): void {
    this.#close();
    this.#renewer.stop();
  }

  #close(): void {
    this.#isOpen = false;
    this.#cancelRound?.();
    this.#listener.close();
  }

  async #runRound(): Promise<void> {
    try {
      await this.#listener.refresh(this.#peer.clock.now());
      if (this.#isOpen) await this.#renewer.round();
      this.#storageFault = undefined;
    } catch (error) {
      this.#storageFault = fault("sign_in_failed", { cause: "not_stored", error: messageOf(error) });
    }
    if (!this.#isOpen) return;
    this.#report();
    this.#cancelRound = this.#peer.clock.after(this.#renewer.pauseMs, () => {
      this.#round = this.#runRound();
    });
  }

  #report(): void {
    const { faults } = this;
    const keys = faults.map(faultKey);
    if (String(keys) === String(this.#reported)) return;
    for (const one of faults.filter((found) => !this.#reported.includes(faultKey(found))))
      this.#parts.log.warn("sign_in.failing", { code: one.code, reason: faultText(one) });
    if (faults.length === 0) this.#parts.log.info("sign_in.working");
    this.#reported = keys;
    this.#parts.onFaultsChange();
  }
}
