import { isIP, type Socket } from "node:net";
import { connect, type TLSSocket } from "node:tls";
import type { PegasusPeer, PegasusUplink } from "../contract.ts";
import type { TlsIdentity } from "./certificate.ts";
import { LINK_TLS, type LinkKind, PROTOCOLS, provenFingerprint } from "./link.ts";
import { linkSocket } from "./link-socket.ts";

/** Opens a TLS connection to a peer, at one of its addresses or over a relay. */

/** The line of a host without a list of uplinks: wherever its routes lead. */
export const ROUTED: PegasusUplink = { name: "", addresses: [] };

const HANDSHAKE_MS = 4000;
/** The delay between attempts that RFC 8305 recommends. */
const NEXT_ADDRESS_MS = 250;
/** The link port gets this head start, because a link through the agent is slower. */
const SHARED_PORT_MS = 600;

/** An authenticated connection to a peer. */
export interface Dialled {
  readonly socket: TLSSocket;
  /** The other end, for people. */
  readonly where: string;
  /** The address that answered, if this host dialled it. */
  readonly address?: string;
  /** The peer that relays the connection. Undefined if it is direct. */
  readonly relayId?: string;
  /** Whether it leads through the peer's agent. */
  readonly isShared?: boolean;
}

export interface DialOptions {
  readonly identity: TlsIdentity;
  readonly kind?: LinkKind;
  /** The lines to try, in order. One without addresses follows the host's routes, which is the default. */
  readonly uplinks?: readonly PegasusUplink[];
  /** One attempt for each relay, in case no address answers soon. */
  readonly viaRelays?: readonly Attempt[];
  /** Whether to try them before the addresses. */
  readonly isRelayFirst?: boolean;
}

/**
 * Dials a peer's addresses in their order until one answers, and checks its certificate before it sends any data. Calls
 * `done` once, unless the returned function cancels the dial.
 */
export function dialPeer(
  peer: Pick<PegasusPeer, "addresses" | "port" | "sharedPorts" | "tlsFingerprint">,
  { identity, kind = "link", uplinks = [ROUTED], viaRelays = [], isRelayFirst = false }: DialOptions,
  done: (result: Dialled | DialError) => void,
): () => void {
  const targets = [
    ...peer.addresses.map((address) => ({ address, port: peer.port, isShared: false })),
    ...(peer.sharedPorts ?? []).map((endpoint) => ({ ...endpoint, isShared: true })),
  ];
  const direct = targets.flatMap(({ address, port, isShared }) =>
    sourcesFor(address, uplinks).map(
      (source): Attempt => ({
        afterMs: isShared ? SHARED_PORT_MS : NEXT_ADDRESS_MS,
        begin: (dialled) =>
          dialAddress({ host: address, port, ...source }, dialled, (socket, where) => {
            const secure = connect({ ...tlsOptions(identity, kind), socket });
            return awaitHandshake({ socket: secure, where, address, isShared }, peer.tlsFingerprint, dialled);
          }),
      }),
    ),
  );
  const attempts = isRelayFirst ? [...viaRelays, ...direct] : [...direct, ...viaRelays];
  if (attempts.length > 0) return raceAttempts(attempts, done);
  const timer = setTimeout(() => done({ error: "the peer has no known address" }));
  return () => clearTimeout(timer);
}

/** Returns a function that cancels the dial. So does `handshake`, which gets the socket while it connects. */
function dialAddress(
  to: { readonly host: string; readonly port: number; readonly localAddress?: string },
  failed: (error: DialError) => void,
  handshake: (socket: Socket, where: string) => () => void,
): () => void {
  const where = `${to.host} port ${to.port}`;
  let isCancelled = false;
  let cancel = (): void => {
    isCancelled = true;
  };
  void linkSocket(isIP(to.host) === 6 ? 6 : 4).then((socket) => {
    if (isCancelled) socket?.destroy();
    else if (socket === undefined) failed({ error: `${where}: this host cannot create a socket for it` });
    else cancel = handshake(socket.connect(to), where);
  });
  return () => cancel();
}

function sourcesFor(destination: string, uplinks: readonly PegasusUplink[]): { readonly localAddress?: string }[] {
  return uplinks.flatMap(({ addresses }) => {
    const localAddress = addresses.find((one) => isIP(one) === isIP(destination));
    return addresses.length === 0 ? [{}] : localAddress === undefined ? [] : [{ localAddress }];
  });
}

export function tlsOptions({ privateKey: key, certificate: cert }: TlsIdentity, kind: LinkKind = "link") {
  return { ...LINK_TLS, ALPNProtocols: [...PROTOCOLS[kind]], key, cert };
}

/** Waits until the other side has proven its certificate. Returns a function that cancels the connection. */
export function awaitHandshake(
  dialled: Dialled,
  fingerprint: string,
  done: (result: Dialled | DialError) => void,
): () => void {
  const { socket, where } = dialled;
  let isDone = false;
  const timer = setTimeout(() => fail(`no answer within ${HANDSHAKE_MS / 1000} s`), HANDSHAKE_MS);
  const fail = (error: string) => {
    if (isDone) return;
    isDone = true;
    clearTimeout(timer);
    socket.destroy();
    done({ error: `${where}: ${error}` });
  };
  socket.on("error", (error) => fail(error.message));
  socket.on("close", () => fail("the connection was closed during the handshake"));
  socket.once("secureConnect", () => {
    if (provenFingerprint(socket) !== fingerprint) {
      fail("its certificate is not the one in its peer record");
      return;
    }
    if (isDone) return;
    isDone = true;
    clearTimeout(timer);
    done(dialled);
  });
  return () => {
    isDone = true;
    clearTimeout(timer);
    socket.destroy();
  };
}

/** One of several ways to open the same connection. */
export interface Attempt {
  /** How long to wait for the attempts before this one, unless they all fail sooner. */
  readonly afterMs: number;
  /** Calls `done` once, and not synchronously. Returns a function that cancels the attempt; `done` is then not called. */
  readonly begin: (done: (result: Dialled | DialError) => void) => () => void;
}

export interface DialError {
  readonly error: string;
}

export function isDialError(result: object): result is DialError {
  return "error" in result;
}

/**
 * Begins one attempt after the other, without waiting for answers, as in Happy Eyeballs (RFC 8305). Calls `done` once: with the
 * first success, or with all errors when every attempt has failed. Returns a function that cancels everything.
 */
function raceAttempts(attempts: readonly Attempt[], done: (result: Dialled | DialError) => void): () => void {
  const errors: string[] = [];
  const cancels = new Set<() => void>();
  let next = 0;
  let timer: NodeJS.Timeout | undefined;
  const cancelAll = (): void => {
    clearTimeout(timer);
    next = attempts.length;
    for (const cancel of cancels) cancel();
    cancels.clear();
  };
  const beginNext = (): void => {
    clearTimeout(timer);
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
      errors.push(result.error);
      if (errors.length === attempts.length) done({ error: errors.join("; ") });
      else if (cancels.size === 0) beginNext();
    });
    cancels.add(cancel);
    const following = attempts[next];
    if (following !== undefined) timer = setTimeout(beginNext, following.afterMs);
  };
  beginNext();
  return cancelAll;
}
