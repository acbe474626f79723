import { randomBytes } from "node:crypto";
import { isIP } from "node:net";
import type { Duplex } from "node:stream";
import { connect } from "node:tls";
import type { Clock } from "../flows/clock.ts";
import type { Connection, DialError, Network, Target } from "../peers/network.ts";
import type { TlsIdentity } from "./certificate.ts";
import { connectionOf, LINK_TLS, PROTOCOLS } from "./connection.ts";
import { linkSocket } from "./link-socket.ts";

/** Node's clock, timers and TLS client, for the code that chooses paths. */

const WRITE_DELAY_MS = 2;
const HANDSHAKE_MS = 4000;

/** Its timers do not keep the process running. */
export const systemClock: Clock = {
  nowMs: () => performance.now(),
  defer: (task, until) => {
    if (until === "delayed") setTimeout(task, WRITE_DELAY_MS);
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

/** Begins TLS, and checks the other side's certificate before any data is sent. Returns a function that cancels it. */
export function handshake(
  stream: Duplex,
  { identity, kind, fingerprint, where }: HandshakeOptions,
  done: (result: Connection | DialError) => void,
): () => void {
  const { privateKey: key, certificate: cert } = identity;
  const socket = connect({ ...LINK_TLS, ALPNProtocols: [...PROTOCOLS[kind]], key, cert, socket: stream });
  let isDone = false;
  const timer = setTimeout(() => fail(`no answer within ${HANDSHAKE_MS / 1000} s`), HANDSHAKE_MS);
  const cancel = (): void => {
    isDone = true;
    clearTimeout(timer);
    socket.destroy();
  };
  const fail = (error: string): void => {
    if (isDone) return;
    cancel();
    done({ error: `${where}: ${error}` });
  };
  socket.on("error", (error) => fail(error.message));
  socket.on("close", () => fail("the connection was closed during the handshake"));
  socket.once("secureConnect", () => {
    const connection = connectionOf(socket, where);
    if (connection?.fingerprint !== fingerprint) fail("its certificate is not the one in its peer record");
    else if (!isDone) {
      isDone = true;
      clearTimeout(timer);
      done(connection);
    }
  });
  return cancel;
}
