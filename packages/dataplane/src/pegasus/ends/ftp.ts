import { formatAddress, type IpAddress } from "../../base/addresses/cidr.ts";
import type { Flow, FlowHandler } from "../flows/flow.ts";

/**
 * FTP's control connection names addresses for its data connections (RFC 959, RFC 2428). Each side waits for the
 * other's reply, so each line arrives on its own.
 */

export const FTP_PORT = 21;

const ASKS_FOR_CONNECTION = /^(port|eprt|lprt) /i;
const REFUSAL = Buffer.from(
  "502 Active FTP needs a service that leads from the server to this client: use passive mode.\r\n",
);

/**
 * Wraps a flow to replace the real address of this site's machine with its mapped address in FTP commands and replies.
 */
export function mappingFtp(flow: Flow, real: IpAddress, seen: IpAddress): Flow {
  if (real.value === seen.value) return flow;
  const from = formatAddress(real);
  const to = formatAddress(seen);
  const commas = (address: string): string => `${address.replaceAll(".", ",")},`;
  return {
    ...sameAs(flow),
    write: (bytes, giveBack) => {
      if (!/^(227|port|eprt) /i.test(bytes.toString("latin1", 0, 5))) return flow.write(bytes, giveBack);
      const line = bytes.toString("latin1").replace(commas(from), commas(to)).replace(`|${from}|`, `|${to}|`);
      giveBack?.();
      return flow.write(Buffer.from(line, "latin1"));
    },
  };
}

/**
 * Wraps a flow to refuse, locally, the commands that ask the server to connect to the client. Without a route in that
 * direction, the client would otherwise wait for its file without any error.
 */
export function refusingActiveFtp(flow: Flow): Flow {
  let handler: FlowHandler | undefined;
  /** Bytes of local refusals. They must not count toward the flow's credit. */
  let ownBytes = 0;
  return {
    ...sameAs(flow),
    attach: (next) => {
      handler = next;
      flow.attach(next);
    },
    write: (bytes, giveBack) => {
      if (!ASKS_FOR_CONNECTION.test(bytes.toString("latin1", 0, 5))) return flow.write(bytes, giveBack);
      giveBack?.();
      ownBytes += REFUSAL.length;
      handler?.data(REFUSAL);
      return true;
    },
    consume: (bytes) => {
      const own = Math.min(ownBytes, bytes);
      ownBytes -= own;
      if (bytes > own) flow.consume(bytes - own);
    },
  };
}

const sameAs = (flow: Flow): Omit<Flow, "write"> => ({
  request: flow.request,
  attach: (handler) => flow.attach(handler),
  accept: () => flow.accept(),
  announce: (end) => flow.announce(end),
  end: (isBroken) => flow.end(isBroken),
  reset: (code) => flow.reset(code),
  consume: (bytes) => flow.consume(bytes),
  reportOverhead: (bytes) => flow.reportOverhead(bytes),
  farEndpoint: () => flow.farEndpoint(),
  reportEndpoint: (report) => flow.reportEndpoint(report),
  checkPath: (nowMs, withinMs) => flow.checkPath(nowMs, withinMs),
  isPathResting: () => flow.isPathResting(),
});
