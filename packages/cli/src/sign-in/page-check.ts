/** Opens a sign-in page from this host, as a browser would. */

import { get } from "node:https";
import { getCACertificates, type TLSSocket } from "node:tls";
import type { SignInCheck } from "@arctic/client/schema";

const LIMIT_MS = 10_000;

/** Checks the page's certificate against Node's and this host's authorities. Does not reject. */
export function checkCertificate(page: string): Promise<SignInCheck> {
  const name = "certificate";
  if (page.startsWith("http:"))
    return Promise.resolve({ name, text: "the page is on loopback, and needs no certificate" });
  const ca = [...getCACertificates("default"), ...getCACertificates("system")];
  // The request has no secret, and the result of the verification is reported.
  const options = { ca, rejectUnauthorized: false, agent: false, signal: AbortSignal.timeout(LIMIT_MS) };
  return new Promise((resolve) => {
    const request = get(`${page}/`, options, (reply) => {
      const socket = reply.socket as TLSSocket;
      const end = socket.getPeerX509Certificate()?.validToDate.toISOString().slice(0, 10);
      const remedy = `Get a certificate for ${new URL(page).hostname}, and put its full chain into ARCTIC_SIGN_IN_CERTIFICATE or into the reverse proxy.`;
      if (socket.authorized) resolve({ name, text: `this host trusts it until ${end}` });
      else resolve({ name, text: `this host does not trust it (${socket.authorizationError})`, remedy });
      request.destroy();
    });
    request.on("error", ({ code }: NodeJS.ErrnoException) => {
      const remedy = "Check the page's name in DNS, the firewall, and the port in arctic sign-in show.";
      resolve({ name, text: `this host cannot open ${page} (${code})`, remedy });
    });
  });
}
