import { sourceAmong } from "../../base/addresses/source-address.ts";
import type { PegasusPeer, PegasusUplink } from "../contract.ts";
import type { Clock } from "../flows/clock.ts";
import * as TIMERS from "../flows/timers.ts";
import { type AuthenticatedSocket, type DialError, isDialError, type LinkKind, type Network } from "./network.ts";

/** Tries the paths to a peer in order: its addresses, its agent's port, and relays. */

/** The placeholder uplink of a host without configured uplinks. It follows the host's routes. */
export const ROUTED: PegasusUplink = { name: "", addresses: [] };

export interface DialOptions {
  readonly network: Network;
  readonly kind?: LinkKind;
  /** The uplinks to try, in order. An uplink without addresses follows the host's routes, which is the default. */
  readonly uplinks?: readonly PegasusUplink[];
  /** One attempt for each relay, in case no address answers soon. */
  readonly viaRelays?: readonly Attempt[];
  /** Whether to try the relays before the addresses. */
  readonly isRelayFirst?: boolean;
}

/** One of several ways to open the same connection. */
export interface Attempt {
  /** How long to wait for the earlier attempts, unless they all fail sooner. */
  readonly afterMs: number;
  /** Calls `done` once, and not synchronously. Returns a function that cancels the attempt; `done` is then not called. */
  readonly begin: (done: (result: AuthenticatedSocket | DialError) => void) => () => void;
}

/** Dials a peer's addresses in their order until one answers. Calls `done` once, unless the returned function cancels the dial. */
export function dialPeer(
  peer: Pick<PegasusPeer, "addresses" | "port" | "sharedPorts" | "tlsFingerprint">,
  { network, kind = "link", uplinks = [ROUTED], viaRelays = [], isRelayFirst = false }: DialOptions,
  done: (result: AuthenticatedSocket | DialError) => void,
): () => void {
  const targets = [
    ...peer.addresses.map((address) => ({ address, port: peer.port, isShared: false })),
    ...(peer.sharedPorts ?? []).map((endpoint) => ({ ...endpoint, isShared: true })),
  ];
  const direct = targets.flatMap(({ address, port, isShared }) =>
    sourcesFor(address, uplinks).map(
      (source): Attempt => ({
        afterMs: isShared ? TIMERS.sharedPortAfterMs : TIMERS.nextAddressMs,
        begin: (dialled) =>
          network.connect({ host: address, port, ...source, kind, fingerprint: peer.tlsFingerprint }, (result) =>
            dialled(isDialError(result) ? result : { ...result, address, isShared }),
          ),
      }),
    ),
  );
  const attempts = isRelayFirst ? [...viaRelays, ...direct] : [...direct, ...viaRelays];
  if (attempts.length > 0) return raceAttempts(network.clock, attempts, done);
  return network.clock.after(0, () => done({ error: "the peer has no known address" }));
}

/**
 * Dials the source of a reverse link once, and calls `onAnswer` if the peer itself listens there. A later refusal at
 * that address then comes from the peer's host, and not from a NAT or a firewall.
 */
export function confirmAddress(
  peer: PegasusPeer,
  source: string | undefined,
  network: Network,
  onAnswer: (address: string) => void,
): void {
  if (source === undefined || !peer.addresses.includes(source)) return;
  network.connect({ host: source, port: peer.port, kind: "link", fingerprint: peer.tlsFingerprint }, (result) => {
    if (isDialError(result)) return;
    result.close();
    onAnswer(source);
  });
}

function sourcesFor(destination: string, uplinks: readonly PegasusUplink[]): { readonly localAddress?: string }[] {
  return uplinks.flatMap(({ addresses }) => {
    const localAddress = sourceAmong(addresses, destination);
    return addresses.length === 0 ? [{}] : localAddress === undefined ? [] : [{ localAddress }];
  });
}

function joined(errors: readonly DialError[]): DialError {
  const error = errors.map((one) => one.error).join("; ");
  const refusedAt = errors.flatMap((one) => one.refusedAt ?? []);
  return refusedAt.length === 0 ? { error } : { error, refusedAt };
}

/**
 * Starts the attempts one after another, without waiting for answers, as in Happy Eyeballs (RFC 8305). Calls `done`
 * once: with the first success, or with all errors when every attempt has failed. Returns a function that cancels
 * everything.
 */
function raceAttempts(
  clock: Clock,
  attempts: readonly Attempt[],
  done: (result: AuthenticatedSocket | DialError) => void,
): () => void {
  const errors: DialError[] = [];
  const cancels = new Set<() => void>();
  let next = 0;
  let cancelNext: (() => void) | undefined;
  const cancelAll = (): void => {
    cancelNext?.();
    next = attempts.length;
    for (const cancel of cancels) cancel();
    cancels.clear();
  };
  const beginNext = (): void => {
    cancelNext?.();
    const attempt = attempts[next];
    if (attempt === undefined) return;
    next += 1;
    const cancel = attempt.begin((result) => {
      cancels.delete(cancel);
      if (!isDialError(result)) {
        cancelAll();
        done(result);
        return;
      }
      errors.push(result);
      if (errors.length === attempts.length) done(joined(errors));
      else if (cancels.size === 0) beginNext();
    });
    cancels.add(cancel);
    const following = attempts[next];
    if (following !== undefined) cancelNext = clock.after(following.afterMs, beginNext);
  };
  beginNext();
  return cancelAll;
}
