import type { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { isIP, type Socket, connect as tcpConnect } from "node:net";
import { type ConnectionOptions, type TLSSocket, connect as tlsConnect } from "node:tls";
import { systemClock } from "../base/clock.ts";
import { type Endpoint, parseEndpoint } from "./endpoint.ts";
import { ConnectionError, reasonOf, TlsMismatchError } from "./error.ts";

/** How a client authenticates a TLS server: by the SHA-256 of its certificate, or by CA certificates in a file. */
export type Trust =
  | { readonly type: "fingerprints"; readonly sha256: readonly string[] }
  | { readonly type: "ca_file"; readonly path: string };

/** Receives the connection once the server is authenticated, or an error. */
export type Opened = (outcome: Socket | Error) => void;

/** A server's certificate that has not been verified. */
export interface UnverifiedCertificate {
  /** SHA-256, lower-case hex. */
  readonly fingerprint: string;
  readonly pem: string;
}

/**
 * Fetches the fingerprint of a server's certificate. Sends nothing except the TLS handshake.
 * @example
 * ```ts
 * console.log(await fetchTlsFingerprint("https://10.0.0.1:8080", 5_000));
 * ```
 */
export async function fetchTlsFingerprint(endpoint: string, timeoutMs: number): Promise<string> {
  return (await fetchCertificate(endpoint, timeoutMs)).fingerprint;
}

/** Fetches a server's certificate. Sends nothing except the TLS handshake. */
export function fetchCertificate(endpoint: string, timeoutMs: number): Promise<UnverifiedCertificate> {
  const parsed = parseEndpoint(endpoint);
  if (!parsed.isTls) throw new TypeError(`${endpoint} is plain HTTP, which has no certificate`);
  return new Promise((resolve, reject) => {
    const socket = openTls(parsed, {}, timeoutMs, (error) => {
      if (error !== undefined) return reject(error);
      // Node returns the certificate only once.
      const certificate = socket.getPeerX509Certificate();
      const shown = { fingerprint: fingerprintOf(certificate), pem: certificate?.toString() ?? "" };
      socket.destroy();
      resolve(shown);
    });
  });
}

/**
 * How long the first endpoint is tried alone. A working host finishes a handshake sooner, unless it is very far away.
 */
const HEAD_START_MS = 750;

/**
 * Finds an endpoint that answers, as in Happy Eyeballs (RFC 8305). When an endpoint fails, the next endpoint is tried.
 * After 750 ms without an answer, all remaining endpoints are tried at once. The probe is a TLS handshake and nothing
 * else. A TCP connection is not enough, because the kernel accepts connections even for a program that hangs.
 * @param acceptTimeoutMs a shorter timeout for hosts that have not accepted the TCP connection
 * @returns the endpoint that answered, or the error of each endpoint
 */
export function firstListening(
  endpoints: readonly Endpoint[],
  timeoutMs: number,
  acceptTimeoutMs: number = timeoutMs,
): Promise<Endpoint | ConnectionError[]> {
  return new Promise((resolve) => {
    const waiting = [...endpoints];
    const sockets: Socket[] = [];
    const errors = new Map<Endpoint, ConnectionError>();
    const finish = (outcome: Endpoint | ConnectionError[]) => {
      for (const cancel of timers) cancel();
      waiting.length = 0;
      for (const socket of sockets) socket.destroy();
      resolve(outcome);
    };
    const tryNext = (count: number) => {
      for (const endpoint of waiting.splice(0, count)) {
        const opened = (error: Error | undefined) => {
          if (error === undefined) return finish(endpoint);
          errors.set(endpoint, error as ConnectionError);
          if (errors.size < endpoints.length) tryNext(1);
          else finish(endpoints.flatMap((one) => errors.get(one) ?? []));
        };
        sockets.push(endpoint.isTls ? openTls(endpoint, {}, timeoutMs, opened) : openTcp(endpoint, timeoutMs, opened));
      }
    };
    const giveUp = () => {
      for (const socket of sockets.filter(({ connecting }) => connecting))
        socket.destroy(new Error(`no connection within ${acceptTimeoutMs} ms`));
    };
    const timers = [
      systemClock.after(HEAD_START_MS, () => tryNext(waiting.length)),
      // Defer giving up, so that a busy process first notices the connections that were accepted in the meantime.
      systemClock.after(acceptTimeoutMs, () => setImmediate(giveUp)),
    ];
    tryNext(1);
  });
}

/** Opens a connection and authenticates the server by `trust`. */
export function openSocket(endpoint: Endpoint, trust: Trust | undefined, timeoutMs: number, opened: Opened): void {
  if (!endpoint.isTls) {
    const socket = openTcp(endpoint, timeoutMs, (error) => opened(error ?? socket));
  } else if (trust === undefined) {
    opened(new ConnectionError(endpoint.text, "there is no fingerprint or CA to verify the server with", false));
  } else if (trust.type === "ca_file") {
    const options = { ca: readFileSync(trust.path), rejectUnauthorized: true };
    const socket = openTls(endpoint, options, timeoutMs, (error) => opened(error ?? socket));
  } else {
    const socket = openTls(endpoint, {}, timeoutMs, (error) => opened(error ?? pinned(socket, endpoint, trust.sha256)));
  }
}

function pinned(socket: TLSSocket, endpoint: Endpoint, sha256: readonly string[]): Socket | Error {
  const fingerprint = fingerprintOf(socket.getPeerX509Certificate());
  if (sha256.includes(fingerprint)) return socket;
  socket.destroy();
  return new TlsMismatchError(endpoint.text, fingerprint);
}

function openTcp(endpoint: Endpoint, timeoutMs: number, callback: (error: Error | undefined) => void): Socket {
  const socket = tcpConnect({ host: endpoint.host, port: endpoint.port, noDelay: true });
  once(socket, "connect", endpoint, timeoutMs, callback);
  return socket;
}

function openTls(
  endpoint: Endpoint,
  options: ConnectionOptions,
  timeoutMs: number,
  callback: (error: Error | undefined) => void,
): TLSSocket {
  const socket = tlsConnect({
    host: endpoint.host,
    port: endpoint.port,
    minVersion: "TLSv1.3",
    rejectUnauthorized: false,
    // Trust only the CAs in `options`. Otherwise Node would parse more than a hundred built-in CAs.
    ca: [],
    ...(isIP(endpoint.host) === 0 ? { servername: endpoint.host } : {}),
    ...options,
  });
  socket.setNoDelay(true);
  once(socket, "secureConnect", endpoint, timeoutMs, callback);
  return socket;
}

/** Calls back once: on the event, the first error, the other side's close, or after the timeout. */
function once(
  socket: Socket,
  event: "connect" | "secureConnect",
  endpoint: Endpoint,
  timeoutMs: number,
  callback: (error: Error | undefined) => void,
): void {
  const settle = (error?: Error) => {
    cancel();
    socket.removeListener(event, onOpen);
    socket.removeListener("error", onError);
    socket.removeListener("close", onClose);
    if (error !== undefined) {
      socket.on("error", () => undefined);
      socket.destroy();
    }
    callback(error);
  };
  const failed = (reason: string, errno?: string) => settle(new ConnectionError(endpoint.text, reason, false, errno));
  const onOpen = () => settle();
  const onError = (error: NodeJS.ErrnoException) => failed(reasonOf(error), error.code);
  const onClose = () => failed("the connection was closed during setup");
  const cancel = systemClock.after(timeoutMs, () => failed(`no connection within ${timeoutMs} ms`));
  socket.once(event, onOpen).once("error", onError).once("close", onClose);
}

function fingerprintOf(certificate: X509Certificate | undefined): string {
  return (certificate?.fingerprint256 ?? "").replaceAll(":", "").toLowerCase();
}
