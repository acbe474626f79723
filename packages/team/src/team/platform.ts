import type { Crypto } from "@arctic/core";
import type { Clock } from "@arctic/core/host";
import type { Backend } from "../store/backend.ts";
import type { Pipe } from "../transport/pipe.ts";

/** The functions that differ between runtimes. */
export interface Platform<Listen = never> {
  readonly crypto: Crypto;
  /** Opens the store with this name: a file or a database. */
  openBackend(name: string): Promise<Backend>;
  connect(address: string): Promise<Pipe>;
  /** Accepts connections. Absent if the runtime cannot. */
  listen?(options: Listen, onPipe: (pipe: Pipe, remoteHost: string) => void): Promise<Listener>;
  /** Yields to the page's event loop. Absent if signature checks are too fast to be noticed. */
  pause?(): Promise<void>;
  /** Verifies a signature on another thread. Rejects if the runtime cannot. */
  verifyAsync?(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): Promise<boolean>;
  /** Calls back when the page goes online or its visibility changes. */
  onResume?(callback: () => void): () => void;
}

export interface Listener {
  /** `host:port` by which others reach this device, in the order to try. */
  readonly addresses: readonly string[];
  close(): Promise<void>;
}

/** The longest delay of the runtimes' timers. A longer one would fire at once. */
const MAX_DELAY_MS = 2 ** 31 - 1;

export const clock: Clock = {
  now: () => Date.now(),
  elapsedMs: () => performance.now(),
  after(delayMs, callback) {
    const timer = setTimeout(callback, Math.min(Math.max(delayMs, 0), MAX_DELAY_MS));
    return () => clearTimeout(timer);
  },
};
