import type { IncomingMessage, ServerResponse } from "node:http";
import type { Answer } from "../http/message.ts";
import type { StaticFile } from "../http/static-files.ts";

/** The reply to a request: a complete answer, a stream of events, or a file of the dashboard. */
export type Reply =
  | { readonly type: "whole"; readonly answer: Answer }
  | { readonly type: "stream"; readonly body: ReadableStream<Uint8Array> }
  | { readonly type: "file"; readonly file: StaticFile };

const EVENT_STREAM = { "content-type": "text/event-stream", "cache-control": "no-store", "x-accel-buffering": "no" };

export function writeReply(reply: Reply, message: IncomingMessage, response: ServerResponse): void {
  if (reply.type === "whole") writeAnswer(reply.answer, response);
  else if (reply.type === "file") response.writeHead(200, reply.file.headers).end(reply.file.bytes);
  else void writeStream(reply.body, message, response);
}

const TOO_LARGE = 413;
/** UTF-16 units. */
const LONG_TEXT = 16_384;

function writeAnswer(answer: Answer, response: ServerResponse): void {
  const { status, body, contentType, headers } = answer;
  response.statusCode = status;
  if (headers !== undefined) for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  // Do not wait for the rest of a body that is too long.
  if (status === TOO_LARGE) response.setHeader("connection", "close");
  if (status === 204) {
    response.end();
    return;
  }
  response.setHeader("content-type", contentType);
  // Node writes a short text together with the headers. For a long text, encoding it here is much faster.
  const bytes = body.length < LONG_TEXT ? body : Buffer.from(body, "utf8");
  response.setHeader("content-length", Buffer.byteLength(bytes));
  response.end(bytes);
}

/** Writes as fast as the reader reads. The rest waits in the stream, whose owner cuts a reader that is too slow. */
async function writeStream(
  body: ReadableStream<Uint8Array>,
  message: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  response.writeHead(200, EVENT_STREAM);
  const reader = body.getReader();
  response.once("close", () => void reader.cancel());
  if (message.method === "HEAD") {
    response.end();
    return;
  }
  response.flushHeaders();
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    // It may have been closed before this function began to listen for that.
    if (response.destroyed) return void reader.cancel();
    if (!response.write(next.value)) await drained(response);
  }
  response.end();
}

/** Resolves when the connection accepts more data, or is closed. */
function drained(response: ServerResponse): Promise<void> {
  return new Promise((resolve) => {
    const done = () => {
      response.off("drain", done);
      response.off("close", done);
      resolve();
    };
    response.once("drain", done);
    response.once("close", done);
  });
}
