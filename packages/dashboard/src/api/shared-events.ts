/**
 * Shares one event stream among a browser's tabs, because a browser opens at most six HTTP/1.1 connections to a host.
 *
 * The most recently shown tab holds the stream, and broadcasts the events and a heartbeat. It releases the stream when
 * it is hidden. If the heartbeat stops for any reason, another visible tab takes over. A Web Lock would not recover
 * from a hung tab.
 */
import type { ClusterEvent } from "@arctic/client";
import { events } from "./request.ts";

/** A message without an event is a heartbeat. If two tabs hold a stream, the tab with the higher claim keeps it. */
interface Broadcast {
  readonly claim: number;
  readonly event?: ClusterEvent;
}

const HEARTBEAT_EVERY_MS = 1_000;
const TAKE_OVER_AFTER_MS = 2_500;

/** Follows the agent's events until the signal aborts. Each new stream begins with `opened`, and may follow missed events. */
export function followEvents(onEvent: (event: ClusterEvent) => void, signal: AbortSignal): void {
  const channel = new BroadcastChannel("arctic-events");
  const broadcast = (message: Broadcast) => channel.postMessage(message);
  let held: { readonly claim: number; readonly controller: AbortController } | undefined;
  let highestClaim = 0;
  let heardAtMs = performance.now();

  const release = (): void => {
    held?.controller.abort();
    held = undefined;
    heardAtMs = performance.now();
  };
  const hold = async (): Promise<void> => {
    release();
    // The random fraction breaks ties between tabs that claim the stream in the same millisecond.
    const claim = Math.max(Date.now(), highestClaim + 1) + Math.random();
    const controller = new AbortController();
    held = { claim, controller };
    broadcast({ claim });
    try {
      for await (const event of events(controller.signal)) {
        broadcast({ claim, event });
        onEvent(event);
      }
    } catch {
      // The page's polls report the failure, and the timer below opens the next stream.
    }
    if (held?.controller === controller) release();
  };

  channel.onmessage = ({ data: { claim, event } }: MessageEvent<Broadcast>) => {
    if (held !== undefined && held.claim > claim) return;
    highestClaim = Math.max(highestClaim, claim);
    release();
    if (event !== undefined) onEvent(event);
  };
  const timer = setInterval(() => {
    if (held !== undefined) broadcast({ claim: held.claim });
    else if (!document.hidden && performance.now() - heardAtMs > TAKE_OVER_AFTER_MS) void hold();
  }, HEARTBEAT_EVERY_MS);
  document.addEventListener("visibilitychange", () => (document.hidden ? release() : void hold()), { signal });
  document.addEventListener("freeze", release, { signal });
  signal.addEventListener("abort", () => {
    release();
    clearInterval(timer);
    channel.close();
  });
  if (!document.hidden) void hold();
}
