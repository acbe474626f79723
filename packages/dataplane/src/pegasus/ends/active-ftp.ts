import type { Flow, FlowHandler } from "../flows/flow.ts";

/**
 * Refuses active FTP explicitly. In that mode the server connects to the client, which needs a service in the other direction.
 * Without one, the client would wait for its file without any message (RFC 959, RFC 2428).
 */

export const FTP_PORT = 21;

const ASKS_FOR_CONNECTION = /^(port|eprt|lprt) /i;
const REFUSAL = Buffer.from(
  "502 Active FTP needs a service that leads from the server to this client: use passive mode.\r\n",
);

/** The same flow, but commands that ask the server for a connection are answered here. */
export function refusingActiveFtp(flow: Flow): Flow {
  let handler: FlowHandler | undefined;
  /** Bytes of local refusals. They must not count toward the flow's credit. */
  let ownBytes = 0;
  return {
    request: flow.request,
    attach: (next) => {
      handler = next;
      flow.attach(next);
    },
    accept: () => flow.accept(),
    write: (bytes, giveBack) => {
      // A client waits for the answer to each command, so each one comes alone.
      if (!ASKS_FOR_CONNECTION.test(bytes.toString("latin1", 0, 5))) return flow.write(bytes, giveBack);
      giveBack?.();
      ownBytes += REFUSAL.length;
      handler?.data(REFUSAL);
      return true;
    },
    end: (isBroken) => flow.end(isBroken),
    reset: (code) => flow.reset(code),
    consume: (bytes) => {
      const own = Math.min(ownBytes, bytes);
      ownBytes -= own;
      if (bytes > own) flow.consume(bytes - own);
    },
  };
}
