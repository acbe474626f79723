import type { Crypto, OperatorKey } from "@arctic/core";
import type { Backend } from "../store/backend.ts";
import type { Tabs } from "../tabs/tabs.ts";
import type { Acceptor, Listener, Pipe } from "../transport/pipe.ts";
import type { SeedAnswer } from "../transport/question.ts";

/** The functions that differ between runtimes. */
export interface Platform<Listen = never> {
  readonly crypto: Crypto;
  /** Returns `crypto` with a cheaper check of this key's signatures. Absent if the runtime has none. */
  cryptoFor?(own: OperatorKey): Crypto;
  /** Opens the named store, a file or a database, for exclusive use. */
  openBackend(name: string): Promise<Backend>;
  /** Opens the named store for shared use with the browser's other tabs. */
  openTabs?(name: string): Promise<Tabs>;
  /** @param isSearch true unless the caller expects a certain member at the address */
  connect(address: string, cluster: string, isSearch?: boolean): Promise<Pipe>;
  /** Asks a listener about a cluster, without joining it, and shows it sealed invites. Rejects if no listener answers. */
  ask?(address: string, cluster: string, sealed: readonly string[]): Promise<SeedAnswer>;
  /** Returns all IP addresses of a name. Absent if the runtime cannot look them up. */
  lookUp?(name: string): Promise<readonly string[]>;
  /** Accepts connections. Absent if the runtime cannot. */
  listen?(options: Listen, acceptor: Acceptor): Promise<Listener>;
  /** Yields to the page's event loop. Absent if signature checks are too fast to be noticed. */
  pause?(): Promise<void>;
  /** Verifies a signature on another thread. Rejects if the runtime cannot. */
  verifyAsync?(publicKey: Uint8Array, message: Uint8Array, signature: Uint8Array): Promise<boolean>;
  /** Calls back when the page goes online or its visibility changes. */
  onResume?(callback: () => void): () => void;
}
