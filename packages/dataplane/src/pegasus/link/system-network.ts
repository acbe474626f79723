import { randomBytes } from "node:crypto";
import { isIP, Socket } from "node:net";
import type { Duplex } from "node:stream";
import { connect, createSecureContext, type SecureContext, type TLSSocket } from "node:tls";
import type { Clock } from "../flows/clock.ts";
import * as TIMERS from "../flows/timers.ts";
import type { AuthenticatedSocket, DialError, Network, Target } from "../peers/network.ts";
import { RetryQueue } from "../peers/retry-queue.ts";
import type { TlsIdentity } from "./certificate.ts";
import { authenticatedSocketOf, LINK_TLS, PROTOCOLS } from "./handshake.ts";
import { linkSocket } from "./link-socket.ts";

/** Node's clock, timers and TLS client, for the code that chooses paths. */

/** The timers of `after` do not keep the process running. */
export const systemClock: Clock = {
  nowMs: () => performance.now(),
  defer: (task, until) => {
    if (until === "delayed") setTimeout(task, TIMERS.delayedWriteMs);
    else setImmediate(until === "turn" ? task : () => setImmediate(task));
  },
  after: (ms, task) => {
    const timer = setTimeout(task, ms).unref();
    return () => clearTimeout(timer);
  },
};

export function systemNetwork(identity: TlsIdentity): Network {
  return {
    clock: systemClock,
    retries: new RetryQueue(systemClock),
    random: Math.random,
    randomId: (bytes) => randomBytes(bytes).toString("hex"),
    connect: ({ kind, fingerprint, ...to }, done) => {
      const where = `${to.host} port ${to.port}`;
      let isCancelled = false;
      let cancel = (): void => {
        isCancelled = true;
      };
      void linkSocket(isIP(to.host) === 6 ? 6 : 4).then((socket) => {
        if (isCancelled) socket?.destroy();
        else if (socket === undefined) done({ error: `${where}: this host cannot create a socket for it` });
        else cancel = handshake(socket.connect(to), { identity, kind, fingerprint, where }, done);
      });
      return () => cancel();
    },
  };
}

interface HandshakeOptions extends Pick<Target, "kind" | "fingerprint"> {
  readonly identity: TlsIdentity;
  readonly where: string;
}

/**
 * Starts the TLS handshake, and checks the other side's certificate before any data is sent. Returns a function that
 * cancels the handshake.
 */
export function handshake(
  stream: Duplex,
  { identity, kind, fingerprint, where }: HandshakeOptions,
  done: (result: AuthenticatedSocket | DialError) => void,
): () => void {
  let socket: TLSSocket | undefined;
  let isDone = false;
  const timer = setTimeout(() => fail(`no answer within ${TIMERS.dialHandshakeMs / 1000} s`), TIMERS.dialHandshakeMs);
  const cancel = (): void => {
    isDone = true;
    clearTimeout(timer);
    (socket ?? stream).destroy();
  };
  const fail = (error: string, details?: Omit<DialError, "error">): void => {
    if (isDone) return;
    cancel();
    done({ error: `${where}: ${error}`, ...details });
  };
  const begin = (): void => {
    const ALPNProtocols = [PROTOCOLS[kind]];
    const secureContext = contextOf(identity);
    const secured = connect({ ...LINK_TLS, ALPNProtocols, secureContext, socket: stream });
    socket = secured;
    secured.on("error", (error) => fail(error.message));
    secured.on("close", () => fail("the connection was closed during the handshake"));
    secured.once("secureConnect", () => {
      const connection = authenticatedSocketOf(secured, where);
      if (connection?.fingerprint !== fingerprint) fail("its certificate is not the one in its peer record");
      else if (!isDone) {
        isDone = true;
        clearTimeout(timer);
        done(connection);
      }
    });
  };
  // Start TLS only after TCP has connected, so that a dial to an absent peer allocates no TLS state.
  if (stream instanceof Socket && stream.connecting)
    stream
      .once("connect", begin)
      .on("error", ({ message, code, address }: NodeJS.ErrnoException & { address?: string }) =>
        fail(message, code === "ECONNREFUSED" && address !== undefined ? { refusedAt: [address] } : {}),
      );
  else begin();
  return cancel;
}

/**
 * A dial offers key shares for the groups with a star. Node's default adds a key share for P-384, which no peer
 * chooses, and which costs more than the rest of the dial.
 */
const GROUPS = { ecdhCurve: "*X25519MLKEM768/*X25519:P-256:P-384" };

const contextByIdentity = new WeakMap<TlsIdentity, SecureContext>();

/** Caches the context, because parsing the key and the certificate takes longer than a handshake. */
function contextOf(identity: TlsIdentity): SecureContext {
  const { privateKey: key, certificate: cert } = identity;
  const context = contextByIdentity.get(identity) ?? createSecureContext({ ...LINK_TLS, ...GROUPS, key, cert });
  contextByIdentity.set(identity, context);
  return context;
}
