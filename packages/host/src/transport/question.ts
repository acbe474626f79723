/** The one question that a listener answers without a handshake. It tells a newcomer why a seed would turn it away. */

import { clock } from "../base/clock.ts";
import { timeoutAt } from "./pipe.ts";
import { socketOpener } from "./server-sockets.ts";
import { connectWebSocket } from "./web-socket.ts";

/** A question names its cluster after this prefix, so a listener that does not know questions closes the connection. */
export const QUESTION_PREFIX = "ask-";

export const ANSWER_MS = 5_000;
const MOST_SEALED = 16;

export interface SeedAnswer {
  /** Whether a member of that cluster listens there. */
  readonly is_member: boolean;
  /** The invites of a fleet's secrets. Only the holders of those secrets can read them. */
  readonly sealed: readonly string[];
  /** Tells the processes apart that share a port. */
  readonly listener: string;
}

/**
 * Rejects if no listener answers.
 * @param own the caller's sealed invites, because the listener may be unable to ask the caller
 */
export async function askSeed(address: string, cluster: string, own: readonly string[] = []): Promise<SeedAnswer> {
  const pipe = await connectWebSocket(address, QUESTION_PREFIX + cluster, true, await socketOpener());
  const message = await new Promise<Uint8Array | undefined>((resolve, reject) => {
    const cancel = clock.after(ANSWER_MS, () => reject(timeoutAt(address)));
    const end = (received?: Uint8Array) => {
      cancel();
      resolve(received);
    };
    pipe.start(end, () => end());
    // The listener waits for this, because a socket drops the messages that arrive before it has a reader.
    pipe.send(new TextEncoder().encode(JSON.stringify(own)));
  }).finally(() => pipe.close());
  const { is_member, sealed, listener } = JSON.parse(new TextDecoder().decode(message));
  return {
    is_member: is_member === true,
    sealed: sealed.slice(0, MOST_SEALED).map(String),
    listener: String(listener),
  };
}

/** Returns the sealed invites in a question. */
export function sealedIn(question: string): string[] {
  try {
    return JSON.parse(question).slice(0, MOST_SEALED).map(String);
  } catch {
    return [];
  }
}
