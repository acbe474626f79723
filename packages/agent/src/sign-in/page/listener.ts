import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer as createHttpServer, type RequestListener, type Server } from "node:http";
import { createServer as createHttpsServer, Server as HttpsServer } from "node:https";
import type { AddressInfo, Socket } from "node:net";
import type { Duplex } from "node:stream";
import { createSecureContext } from "node:tls";
import { PAGE_REFUSALS } from "@arctic/client/internal";
import type { Millis } from "@arctic/core";
import { type Fault, fault } from "@arctic/core/faults";
import type { TlsIdentity } from "@arctic/dataplane";
import { type AgentConfig, DEFAULT_SIGN_IN_PORT } from "../../base/config/settings.ts";
import type { Log } from "../../base/host/log.ts";
import { plainAddress } from "../../base/transport/address.ts";
import { type CountedConnection, connectionToEvict, sourceOf } from "../../base/transport/connection-limit.ts";

export type ListenerSettings = Pick<
  AgentConfig,
  "signInPort" | "signInHost" | "signInCertificatePath" | "signInKeyPath" | "isSignInBehindProxy"
>;

const HANDSHAKE_TIMEOUT_MS = 10_000;
const LONGEST_NOTICE_MS = 14 * 86_400_000;
const HTTP_LIMITS = {
  headersTimeout: 10_000,
  requestTimeout: 15_000,
  connectionsCheckingInterval: 5_000,
  maxHeaderSize: 16 * 1024,
} as const;
const TOO_LARGE = `HTTP/1.1 431 Request Header Fields Too Large\r\nConnection: close\r\nContent-Type: text/plain\r\n\r\n${PAGE_REFUSALS.request_too_large}\n`;

/** The port of the sign-in page. It serves HTTPS, or plain HTTP behind a reverse proxy. */
export class Listener {
  readonly #settings: ListenerSettings;
  readonly #log: Log;
  readonly #server: Server;
  readonly #open = new Set<CountedConnection & { readonly socket: Socket }>();
  /** The operator's certificate and key, as last loaded. */
  #loaded: string | undefined;
  #certificateFault: Fault | undefined;
  #portFault: Fault | undefined;
  #isClosed = false;

  /** @param own the agent's certificate, which serves until the operator's certificate is loaded */
  constructor(settings: ListenerSettings, own: TlsIdentity, log: Log, onRequest: RequestListener) {
    this.#settings = settings;
    this.#log = log;
    const tls = { key: own.privateKey, cert: own.certificate, handshakeTimeout: HANDSHAKE_TIMEOUT_MS };
    this.#server = settings.isSignInBehindProxy
      ? createHttpServer(HTTP_LIMITS, onRequest)
      : createHttpsServer({ ...HTTP_LIMITS, ...tls }, onRequest);
    this.#server.on("connection", (socket: Socket) => this.#admit(socket));
    this.#server.on("clientError", (error: NodeJS.ErrnoException, socket: Duplex) => {
      if (error.code === "HPE_HEADER_OVERFLOW" && socket.writable) socket.end(TOO_LARGE, () => socket.destroy());
      else socket.destroy();
    });
    // `refresh` reports a failure to listen. A failure to accept affects only one connection.
    this.#server.on("error", () => undefined);
  }

  get port(): number | undefined {
    return (this.#server.address() as AddressInfo | null)?.port;
  }

  get faults(): Fault[] {
    return [this.#portFault ?? this.#certificateFault ?? []].flat();
  }

  /** Loads the certificate if it has changed, and opens the port if it is closed. Does not reject. */
  async refresh(now: Millis): Promise<void> {
    this.#loadCertificate(now);
    if (this.#server.listening || this.#isClosed) return;
    const { signInPort: port = DEFAULT_SIGN_IN_PORT, signInHost, isSignInBehindProxy } = this.#settings;
    // Behind a proxy, the page speaks plain HTTP and believes `X-Forwarded-For`.
    const host = signInHost ?? (isSignInBehindProxy ? "127.0.0.1" : undefined);
    try {
      await once(this.#server.listen({ port, ...(host !== undefined && { host }) }), "listening");
      this.#portFault = undefined;
      this.#log.info("sign_in.listening", { port: this.port, is_tls: this.#server instanceof HttpsServer });
    } catch (error) {
      const code = codeOf(error);
      this.#portFault =
        code === "EADDRINUSE"
          ? fault("sign_in_failed", { cause: "port_in_use", port: String(port) })
          : fault("sign_in_failed", { cause: "cannot_listen", port: String(port), error: code });
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#server.close();
    for (const { socket } of this.#open) socket.destroy();
  }

  /** If the files are unusable, the previous certificate stays. */
  #loadCertificate(now: Millis): void {
    const { signInCertificatePath: certificatePath, signInKeyPath: keyPath = certificatePath } = this.#settings;
    if (!(this.#server instanceof HttpsServer) || keyPath === undefined) return;
    try {
      const files = { cert: readFileSync(certificatePath ?? "", "utf8"), key: readFileSync(keyPath, "utf8") };
      if (files.cert + files.key !== this.#loaded) {
        // Node would accept an empty file as no certificate at all.
        createSecureContext({ cert: files.cert || "empty", key: files.key || "empty" });
        this.#server.setSecureContext(files);
        this.#loaded = files.cert + files.key;
        this.#log.info("sign_in.certificate_loaded", { path: certificatePath });
      }
      this.#certificateFault = expiryFault(new X509Certificate(files.cert), now);
    } catch (error) {
      this.#certificateFault = fault("sign_in_failed", { cause: "certificate_unusable", error: codeOf(error) });
    }
  }

  #admit(socket: Socket): void {
    const connection = { socket, source: sourceOf(plainAddress(socket.remoteAddress ?? "")), isProven: false };
    this.#open.add(connection);
    socket.once("close", () => this.#open.delete(connection));
    const evicted = connectionToEvict(this.#open);
    if (evicted === undefined) return;
    this.#open.delete(evicted);
    evicted.socket.destroy();
  }
}

/** Programs renew a certificate with a third of its life left, so they have failed for some time before this warns. */
function expiryFault({ validFromDate, validToDate }: X509Certificate, now: Millis): Fault | undefined {
  const endsAt = validToDate.getTime();
  const noticeMs = Math.min(LONGEST_NOTICE_MS, (endsAt - validFromDate.getTime()) / 6);
  if (now < endsAt - Math.max(0, noticeMs)) return undefined;
  return fault("sign_in_lock_out", { cause: "certificate_ends", date: validToDate.toISOString().slice(0, 10) });
}

function codeOf(error: unknown): string {
  return (error as NodeJS.ErrnoException).code ?? "unknown error";
}
