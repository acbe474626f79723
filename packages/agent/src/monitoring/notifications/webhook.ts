/** Posts one message to a webhook. The URL is a secret, so the outcome contains no part of it. */
import { type IncomingMessage, STATUS_CODES } from "node:http";
import { unescape as percentDecoded } from "node:querystring";
import { type FactsOf, fault } from "@arctic/core/faults";
import type { Clock } from "../../base/host/clock.ts";
import { AGENT_VERSION } from "../../base/host/version.ts";
import { ProxyFailure, sendRequest } from "../../base/transport/outgoing-http.ts";
import type { Post } from "./formats.ts";
import type { DeliveryFailure } from "./machine.ts";

export interface Outcome {
  /** Absent if the receiver accepted the message. */
  readonly failure?: DeliveryFailure;
  /** Absent if the receiver did not answer. `text` is the start of its body. */
  readonly answer?: { readonly status: number; readonly text: string };
}

type Why = FactsOf<"post_failed">;

const ANSWER_BYTES = 4_096;
const ANSWER_CHARS = 200;
const HIDDEN = "[hidden]";

/**
 * Never rejects. Does not follow redirects, because the message would reach a URL that nobody configured.
 * @param limitMs the limit for the whole exchange, including the name lookup and the answer's body.
 */
export function sendPost(post: Post, limitMs: number, clock: Clock, signal: AbortSignal): Promise<Outcome> {
  const { url, body } = post;
  return new Promise((resolve) => {
    const exchange = new AbortController();
    let response: IncomingMessage | undefined;
    let received = Buffer.alloc(0);
    // Once the status has arrived, it decides the outcome, however the body ends.
    const finish = (facts: Why): void => {
      cancelTimer();
      signal.removeEventListener("abort", cancel);
      exchange.abort();
      const failure = { fault: fault("post_failed", facts), wasAnswered: false };
      resolve(response ? outcomeOf(response, received, url, clock.now()) : { failure });
    };
    const cancel = (): void => finish({ cause: "cancelled" });
    const cancelTimer = clock.after(limitMs, () => finish({ cause: "timed_out", seconds: String(limitMs / 1000) }));
    signal.addEventListener("abort", cancel);
    const onResponse = (incoming: IncomingMessage): void => {
      response = incoming;
      incoming.on("data", (chunk: Buffer) => {
        received = Buffer.concat([received, chunk]).subarray(0, ANSWER_BYTES);
        if (received.length === ANSWER_BYTES) cancel();
      });
      incoming.on("error", cancel).on("end", cancel);
    };
    const headers = { ...post.headers, "user-agent": `arctic-agent/${AGENT_VERSION}`, connection: "close" };
    sendRequest(new URL(url), { method: "POST", headers, body, signal: exchange.signal }).then(onResponse, (error) =>
      finish(reasonOf(error)),
    );
  });
}

const REASON_BY_CODE: Readonly<Record<string, Why>> = {
  ENOTFOUND: { cause: "name_unknown" },
  EAI_AGAIN: { cause: "no_name_server" },
  ECONNREFUSED: { cause: "connection_refused" },
  ECONNRESET: { cause: "connection_reset" },
  ENETUNREACH: { cause: "no_route" },
  EHOSTUNREACH: { cause: "host_unreachable" },
};

/** Uses only the error's code, because Node's messages name the host. */
function reasonOf(error: unknown): Why {
  if (error instanceof ProxyFailure) return { cause: "proxy_failed", error: error.message };
  const { code = "unknown error" } = error as NodeJS.ErrnoException;
  if (/CERT|SIGNATURE/.test(code)) return { cause: "certificate_untrusted", error: code };
  return REASON_BY_CODE[code] ?? { cause: "connection_failed", error: code };
}

function outcomeOf(
  { statusCode: status = 0, headers }: IncomingMessage,
  body: Buffer,
  url: string,
  now: number,
): Outcome {
  const oneLine = body.toString().replace(/[\p{Cc}\p{Cf}\s]+/gu, " ");
  const answer = { status, text: withoutUrl(oneLine, new URL(url)).trim().slice(0, ANSWER_CHARS).toWellFormed() };
  if (status >= 200 && status < 300) return { answer };
  const statusText = `${status} ${STATUS_CODES[status] ?? ""}`.trim();
  const cause = status >= 300 && status < 400 ? "redirected" : "rejected";
  const found = fault("post_failed", { cause, status: statusText });
  return {
    answer,
    failure: { fault: found, wasAnswered: true, status, retryAfterMs: retryAfterMs(headers["retry-after"], now) },
  };
}

/** Reads a number of seconds or a date (RFC 9110 section 10.2.3). */
function retryAfterMs(header: string | undefined, now: number): number | undefined {
  if (header === undefined) return undefined;
  const delayMs = /^\d+(\.\d+)?$/.test(header) ? Number(header) * 1000 : Date.parse(header) - now;
  return Number.isNaN(delayMs) ? undefined : delayMs;
}

/** Hides the parts of the URL in an answer. Error pages often quote the request, and may escape or shorten it. */
function withoutUrl(text: string, { hostname, pathname, search, searchParams, username, password }: URL): string {
  const basicAuth =
    username || password ? Buffer.from(percentDecoded(`${username}:${password}`)).toString("base64") : "";
  const queryValues = [...searchParams].filter(([key]) => key !== "wait").map(([key, value]) => value || key);
  const parts = [pathname, search.slice(1), hostname, username, password, basicAuth].filter(({ length }) => length > 1);
  const withoutParts = parts.reduce((rest, part) => rest.replaceAll(part, HIDDEN), text);
  const decoded = [
    ...parts.filter((part) => part !== search.slice(1)).map((part) => percentDecoded(part)),
    ...queryValues,
  ];
  const secrets = decoded.flatMap((part) => part.toLowerCase().match(/[\p{L}\p{N}]{4,}/gu) ?? []);
  const isSecret = (word: string): boolean =>
    secrets.some((secret) => word.includes(secret) || (word.length >= 8 && secret.includes(word)));
  return withoutParts.replace(/[\p{L}\p{N}]+/gu, (word) => (isSecret(word.toLowerCase()) ? HIDDEN : word));
}
