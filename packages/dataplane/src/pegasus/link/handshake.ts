import type { TLSSocket } from "node:tls";
import type { AuthenticatedSocket, LinkKind } from "../peers/network.ts";
import { fingerprintOf } from "./certificate.ts";
import { fdOf } from "./node-internals.ts";
import { SocketKeepalive } from "./socket-keepalive.ts";
import { isForwardedByAgent, TlsLink } from "./tls-link.ts";

/** The TLS handshake of a link: its settings, and what it proves. */

/** The ALPN names. They end in the version of the link protocol. */
export const PROTOCOLS: Readonly<Record<LinkKind, string>> = {
  link: "arctic-pegasus/7",
  reverse: "arctic-pegasus-reverse/7",
  line: "arctic-pegasus-line/7",
};

/** TLS settings of both sides. Certificates are self-signed and compared by hash, so Node does not verify a chain. */
export const LINK_TLS = {
  minVersion: "TLSv1.3",
  maxVersion: "TLSv1.3",
  ciphers: "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256",
  rejectUnauthorized: false,
} as const;

/**
 * Returns undefined if the other side presented no certificate in this handshake, or supports none of the link
 * protocols.
 */
export function authenticatedSocketOf(socket: TLSSocket, where: string): AuthenticatedSocket | undefined {
  const kind = (["link", "reverse", "line"] as const).find((one) => PROTOCOLS[one] === socket.alpnProtocol);
  const certificate = socket.isSessionReused() ? undefined : socket.getPeerX509Certificate();
  if (kind === undefined || certificate === undefined) return undefined;
  const fingerprint = fingerprintOf(certificate.raw);
  socket.on("error", () => {});
  const keepalive = fdOf(socket) === undefined ? undefined : new SocketKeepalive(socket);
  return {
    kind,
    keepalive,
    fingerprint,
    where,
    ...(kind === "reverse" && isForwardedByAgent(socket) ? { isShared: true } : {}),
    open: (handlers) => new TlsLink({ ...handlers, socket, fingerprint, keepalive }),
    hold: (onClosed) => void socket.once("close", onClosed),
    close: () => void socket.destroy(),
  };
}
