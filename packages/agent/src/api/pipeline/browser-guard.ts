import { isIP } from "node:net";
import { parseJson } from "@arctic/core";
import type * as z from "zod";
import { Problem, problemFromIssues } from "../http/problem.ts";
import type { ApiContext } from "../request/context.ts";
import type { Operation } from "../schema/operation.ts";
import type { IncomingRequest } from "./incoming-request.ts";

/**
 * Refuses pages of other sites: only browsers send an Origin, and that of the dashboard was checked and removed before. A plain HTTP request must name the host by its address
 * or by a known name. This stops DNS rebinding, where an attacker's name resolves to this host. Throws Problem.
 */
export function checkBrowserSafety(context: ApiContext, { headers, origin, isTls }: IncomingRequest): void {
  if (origin.type === "relay") return;
  if (headers.get("origin") !== null) throw new Problem("FORBIDDEN", "requests from web pages are not answered");
  const host = hostOf(headers.get("host") ?? "");
  if (isTls || isIP(host) !== 0 || host === "localhost" || context.hostNames().includes(host)) return;
  throw new Problem(
    "FORBIDDEN",
    `plain HTTP is not answered under the name ${host.slice(0, 64)}: use an address, localhost or https://`,
  );
}

function hostOf(header: string): string {
  return header
    .replace(/:\d+$/, "")
    .replace(/^\[|\]$/g, "")
    .toLowerCase();
}

/** Parses a request by the operation's schemas. Throws Problem that names the wrong field. */
export function parseParts(
  operation: Operation,
  parts: { params: unknown; query: unknown; contentType: string; body: Uint8Array },
) {
  const params = checked("path", operation.params, parts.params);
  const query = checked("query", operation.query, parts.query);
  if (operation.body === undefined) {
    if (parts.body.length > 0) throw new Problem("INVALID_REQUEST", "this request takes no body");
    return { params, query, body: undefined };
  }
  if (parts.body.length > 0) checkJson(parts.contentType);
  const body = parts.body.length === 0 ? {} : jsonFrom(parts.body);
  return { params, query, body: checked("body", operation.body, body) };
}

/** Throws Problem if the content type is not JSON. */
export function checkJson(contentType: string): void {
  if (/^application\/json\s*(;|$)/i.test(contentType)) return;
  throw new Problem("INVALID_REQUEST", "the body has to be JSON: send Content-Type: application/json");
}

function checked(where: string, schema: z.ZodType, value: unknown): unknown {
  const parsed = schema.safeParse(value);
  if (!parsed.success) throw problemFromIssues(where, parsed.error);
  return parsed.data;
}

/** Throws Problem if the bytes are not JSON. */
export function jsonFrom(bytes: Uint8Array): unknown {
  try {
    return parseJson(bytes);
  } catch (error) {
    throw new Problem("INVALID_REQUEST", error instanceof Error ? error.message.slice(0, 200) : "the body is not JSON");
  }
}
