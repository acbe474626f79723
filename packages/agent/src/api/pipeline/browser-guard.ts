import { isIP } from "node:net";
import { Refusal } from "@arctic/controlplane/agent";
import type { ApiContext } from "../resources/context.ts";
import type { IncomingRequest } from "./incoming-request.ts";

/**
 * Refuses pages of other sites. Only browsers send an Origin, and `signedForBrowser` has removed the dashboard's own.
 * A plain HTTP request must name the host by its address or by a known name, which stops DNS rebinding. Throws Refusal.
 */
export function checkBrowserSafety(context: ApiContext, { headers, origin, isTls }: IncomingRequest): void {
  if (origin.type === "relay") return;
  if (headers.get("origin") !== null) throw new Refusal("FORBIDDEN", "requests from web pages are refused");
  const host = hostOf(headers.get("host") ?? "");
  if (isTls || isIP(host) !== 0 || host === "localhost" || context.hostNames().includes(host)) return;
  throw new Refusal(
    "FORBIDDEN",
    `plain HTTP is not served for the host name ${host.slice(0, 64)}: use an address, localhost or https://`,
  );
}

function hostOf(header: string): string {
  return header
    .replace(/:\d+$/, "")
    .replace(/^\[|\]$/g, "")
    .toLowerCase();
}
