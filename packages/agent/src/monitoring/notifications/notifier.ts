/** Posts the cluster's problems to this host's webhook. It gives the state machine a clock, a file and HTTP. */
import { isDeepStrictEqual } from "node:util";
import type { ClusterView } from "@arctic/controlplane";
import { type Fault, faultText } from "@arctic/core/faults";
import { messageOf } from "@arctic/core/internal/base";
import type { AgentConfig } from "../../base/config/settings.ts";
import type { Clock } from "../../base/host/clock.ts";
import type { Log } from "../../base/host/log.ts";
import { formatOf, postOf, type Webhook } from "./formats.ts";
import {
  type Batch,
  type Input,
  initialState,
  lastingFailure,
  NOTHING_SAVED,
  type Now,
  type State,
  savedPart,
  step,
} from "./machine.ts";
import { eventsMessage, type Sender, testMessage } from "./message.ts";
import { observe } from "./observation.ts";
import { StateFile } from "./state-file.ts";
import { type Outcome, sendPost } from "./webhook.ts";

const OBSERVE_EVERY_MS = 5_000;
const POST_LIMIT_MS = 30_000;
/** A test must end before the API call that waits for it. */
const TEST_LIMIT_MS = 10_000;

type WebhookSettings = Pick<AgentConfig, "webhookUrl" | "webhookFormat">;

export interface NotifierOptions {
  readonly clock: Clock;
  readonly log: Log;
  /** The file for the notifier's state. */
  readonly path: string;
}

/** The running peer. */
export interface NotifierSource {
  site(): Sender;
  view(): ClusterView;
}

export class Notifier {
  /** Called after `failure` has changed. */
  onFailureChange: () => void = () => undefined;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #file: StateFile;
  #source: NotifierSource | undefined;
  #webhook: Webhook | undefined;
  #state: State;
  /** Cancels the posts to the current URL. */
  #posts = new AbortController();
  #cancelTimer: (() => void) | undefined;

  constructor({ clock, log, path }: NotifierOptions) {
    this.#clock = clock;
    this.#log = log;
    this.#file = new StateFile(path, log);
    this.#state = initialState(this.#file.read(), this.#now());
  }

  /** Why messages are not delivered, or `undefined` if they are. */
  get failure(): Fault | undefined {
    return lastingFailure(this.#state);
  }

  start(source: NotifierSource, settings: WebhookSettings): void {
    this.#source = source;
    this.#use(webhookOf(settings));
  }

  /** Sends queued and future messages to another URL, or in another format. Without a URL, the notifier discards its state. */
  configure(settings: WebhookSettings): void {
    const webhook = webhookOf(settings);
    if (this.#source !== undefined && !isDeepStrictEqual(webhook, this.#webhook)) this.#use(webhook);
  }

  /** Posts a test message at once, without retries. Returns `undefined` if no URL is set. */
  async test(): Promise<Outcome | undefined> {
    if (this.#source === undefined || this.#webhook === undefined) return undefined;
    const { signal } = this.#posts;
    const post = postOf(this.#webhook, testMessage(this.#source.site()));
    const outcome = await sendPost(post, TEST_LIMIT_MS, this.#clock, signal);
    if (outcome.failure === undefined && !signal.aborted) this.#feed({ type: "test_delivered" });
    return outcome;
  }

  stop(): void {
    this.#source = undefined;
    this.#cancelTimer?.();
    this.#posts.abort();
  }

  #use(webhook: Webhook | undefined): void {
    this.#webhook = webhook;
    this.#cancelTimer?.();
    this.#posts.abort();
    this.#posts = new AbortController();
    if (webhook === undefined) {
      this.#setState(initialState(NOTHING_SAVED, this.#now()));
      return;
    }
    this.#feed({ type: "url_changed" });
    this.#observeLater();
  }

  #observeLater(): void {
    this.#cancelTimer = this.#clock.after(OBSERVE_EVERY_MS, () => {
      this.#observeLater();
      try {
        if (this.#source !== undefined) this.#feed({ type: "observed", observation: observe(this.#source.view()) });
      } catch (error) {
        this.#log.error("webhook.observation_failed", { reason: messageOf(error) });
      }
    });
  }

  #feed(input: Input): void {
    const { state, post } = step(this.#state, input, this.#now());
    this.#setState(state);
    if (post !== undefined) void this.#post(post);
  }

  #setState(state: State): void {
    const failureBefore = this.failure;
    this.#state = state;
    this.#file.write(savedPart(state));
    if (!isDeepStrictEqual(this.failure, failureBefore)) this.onFailureChange();
  }

  async #post(batch: Batch): Promise<void> {
    if (this.#source === undefined || this.#webhook === undefined) return;
    const { signal } = this.#posts;
    const post = postOf(this.#webhook, eventsMessage(this.#source.site(), batch));
    const { failure } = await sendPost(post, POST_LIMIT_MS, this.#clock, signal);
    if (signal.aborted) return;
    this.#feed(failure === undefined ? { type: "delivered" } : { type: "failed", failure });
    if (failure === undefined) this.#log.info("webhook.delivered", { events: batch.events.length });
    else this.#log.warn("webhook.failed", { events: batch.events.length, reason: faultText(failure.fault) });
  }

  #now(): Now {
    return { elapsedMs: this.#clock.elapsedMs(), wallMs: this.#clock.now() };
  }
}

function webhookOf({ webhookUrl: url, webhookFormat }: WebhookSettings): Webhook | undefined {
  return url === undefined ? undefined : { url, format: webhookFormat ?? formatOf(url) };
}
