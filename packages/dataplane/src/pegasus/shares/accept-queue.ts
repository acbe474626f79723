import type { IpAddress } from "../../base/addresses/cidr.ts";
import { libc } from "../../base/linux/libc.ts";
import type { FairShares } from "./fair-shares.ts";

/**
 * Finds clients that connect faster than the worker accepts. A fixed rate limit would not work, because the worker's
 * accept rate depends on the host. The connections in a listener's queue are assumed to come from the same clients as
 * the most recently accepted connections.
 */

const SAMPLED_CONNECTIONS = 128;

const IPPROTO_TCP = 6;
const TCP_INFO = 11;
/** For a listener, `tcpi_unacked` is the length of its queue and `tcpi_sacked` is the limit. */
const LENGTH_AT = 24;
const LIMIT_AT = 28;

/** Returns a function to call with the client of each connection that the listener accepts. */
export function watchAcceptQueue(listenerFd: number, shares: FairShares): (client: IpAddress) => void {
  let sample: IpAddress[] = [];
  return (accepted) => {
    if (sample.push(accepted) < SAMPLED_CONNECTIONS) return;
    const clients = sample;
    sample = [];
    const queue = queueOf(listenerFd);
    if (queue === undefined || queue.length < queue.limit / 2) return;
    for (const own of Map.groupBy(clients, ({ value }) => value).values()) {
      const held = (queue.length * own.length) / clients.length;
      // Assume some free space, so that a queue that stays full does not divert every client that merely appears in the
      // sample.
      const free = Math.max(queue.limit - queue.length, queue.limit / 32);
      shares.measured(own[0] ?? accepted, "accept_queue", { held, free });
    }
  };
}

function queueOf(listenerFd: number): { readonly length: number; readonly limit: number } | undefined {
  const info = Buffer.alloc(LIMIT_AT + 4);
  const infoLength = Buffer.alloc(4);
  infoLength.writeUInt32LE(info.length);
  if (libc().getsockopt(listenerFd, IPPROTO_TCP, TCP_INFO, info, infoLength) !== 0) return undefined;
  return { length: info.readUInt32LE(LENGTH_AT), limit: info.readUInt32LE(LIMIT_AT) };
}
