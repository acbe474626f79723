import { request } from "node:https";
import type { TestAgent } from "@arctic/testkit/agents/agents.ts";

export interface RawRequest {
  readonly method: string;
  /** The path, including the query string. */
  readonly path: string;
  readonly body?: string;
  readonly token?: string;
  readonly headers?: Readonly<Record<string, string>>;
}

export interface RawReply {
  readonly status: number;
  readonly code: string | undefined;
  readonly body: Readonly<Record<string, unknown>>;
  /** The Set-Cookie header, or an empty string if the reply has no such header. */
  readonly setCookie: string;
  readonly etag?: string | undefined;
}

/** Sends the request unmodified over TLS, and trusts any certificate. */
export function sendRaw(
  agent: Pick<TestAgent, "address">,
  { method, path, body, token, headers }: RawRequest,
): Promise<RawReply> {
  const [host = "", port = ""] = agent.address().split(":");
  const sent = {
    ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
    ...(body === undefined ? {} : { "content-type": "application/json", "content-length": Buffer.byteLength(body) }),
    ...headers,
  };
  return new Promise((resolve, reject) => {
    const options = { host, port, method, path, headers: sent, rejectUnauthorized: false, agent: false };
    const outgoing = request(options, (incoming) => {
      const chunks: Buffer[] = [];
      incoming.on("data", (chunk: Buffer) => chunks.push(chunk));
      incoming.on("end", () => {
        const text = Buffer.concat(chunks).toString("utf8");
        const parsed = text.startsWith("{") ? JSON.parse(text) : {};
        const setCookie = incoming.headers["set-cookie"]?.[0] ?? "";
        resolve({
          status: incoming.statusCode ?? 0,
          code: parsed.code,
          body: parsed,
          setCookie,
          etag: incoming.headers.etag,
        });
      });
    });
    outgoing.on("error", reject);
    outgoing.end(body);
  });
}
