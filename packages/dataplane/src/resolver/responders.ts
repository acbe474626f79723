/** The loopback servers that give dnsmasq the answers that it cannot make itself. */
import { createSocket, type Socket } from "node:dgram";
import { TRANSLATOR_PORT } from "../plan/contract/resolver.ts";
import { FAILING_ADDRESS, TRUNCATING_ADDRESS } from "./configuration.ts";

const HEADER_BYTES = 12;
/** A response with recursion, and the code SERVFAIL (RFC 1035 section 4.1.1). */
const SERVFAIL_FLAGS = 0x8182;
const TRUNCATED_FLAGS = 0x8380;

export function startResponders(): Socket[] {
  return [startResponder(FAILING_ADDRESS, SERVFAIL_FLAGS), startResponder(TRUNCATING_ADDRESS, TRUNCATED_FLAGS)];
}

/**
 * Answers every query with these flags and no record. dnsmasq itself could only deny that a dead zone's names exist, and
 * a mail server would then bounce its mail.
 */
function startResponder(ownAddress: string, flags: number): Socket {
  const socket = createSocket("udp4", (message, { port, address }) => {
    if (message.length < HEADER_BYTES) return;
    message.writeUInt16BE(flags, 2);
    socket.send(message, port, address);
  });
  // Without this server, the queries time out.
  return socket
    .on("error", () => {})
    .bind(TRANSLATOR_PORT, ownAddress)
    .unref();
}
