import type { ServerResponse } from "node:http";
import type { Refusal } from "@arctic/controlplane/agent";
import type { PeerId } from "@arctic/core";
/** A request's headers, by their lower-case names. */
export interface RequestHeaders {
  get(name: string): string | null;
}

/** How a request arrived. */
export type RequestOrigin =
  /** `isLoopback`: a program on this host sent the request, and was not acting as a proxy. */
  | { readonly type: "http"; readonly remoteAddress: string; readonly isLoopback: boolean }
  /** A member relayed the request. `hops` counts the links that it has crossed. */
  | { readonly type: "relay"; readonly from: PeerId; readonly hops: number };

/** The answer to a request, from this peer or from another one. */
export interface Answer {
  readonly status: number;
  /** JSON text, or what `contentType` says; empty for 204. */
  readonly body: string;
  readonly contentType: string;
  /** Headers besides the content type. Only `X-Arctic-Seen` is relayed. */
  readonly headers?: Readonly<Record<string, string>>;
}

export const JSON_TYPE = "application/json";

export function jsonAnswer(status: number, body?: unknown): Answer {
  return { status, body: status === 204 ? "" : JSON.stringify(body), contentType: JSON_TYPE };
}

export function answerFromProblem(problem: Refusal): Answer {
  const answer = jsonAnswer(problem.status, problem.toBody());
  return problem.status === 401 ? { ...answer, headers: { "www-authenticate": "Bearer" } } : answer;
}

export function writeAnswer({ status, body, contentType, headers }: Answer, response: ServerResponse): void {
  const bytes = Buffer.from(body, "utf8");
  // Do not wait for the rest of a body that is too long.
  if (status === 413) response.setHeader("connection", "close");
  if (status === 204) response.writeHead(status, headers).end();
  else
    response.writeHead(status, { ...headers, "content-type": contentType, "content-length": bytes.length }).end(bytes);
}
