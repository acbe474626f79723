import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { json } from "node:stream/consumers";
import type { TlsIdentity } from "@arctic/dataplane";
import { onTestFinished } from "vitest";
import type { Message as Data } from "../../../src/monitoring/notifications/message.ts";

export const WEBHOOK_SECRET = "Xq7vT9wLm2Zp4RbN";

type Message = Data & { readonly text: string };

/** An HTTP server on loopback that records the messages it receives. */
export interface Receiver {
  readonly url: string;
  readonly messages: Message[];
  /** Answers each message. By default it accepts the message, as Slack does. */
  answer: (response: ServerResponse, request: IncomingMessage) => void;
  close(): void;
}

/** Starts a receiver that closes when the current test ends. If `identity` is given, the receiver serves HTTPS. */
export async function startReceiver(identity?: TlsIdentity): Promise<Receiver> {
  const server = identity ? createTlsServer({ key: identity.privateKey, cert: identity.certificate }) : createServer();
  server.on("request", async (request, response) => {
    receiver.messages.push((await json(request)) as Message);
    receiver.answer(response, request);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const receiver: Receiver = {
    url: `${identity ? "https" : "http"}://127.0.0.1:${(server.address() as AddressInfo).port}/hooks/${WEBHOOK_SECRET}`,
    messages: [],
    answer: (response) => response.end("ok"),
    close: () => server.close().closeAllConnections(),
  };
  onTestFinished(receiver.close);
  return receiver;
}
