import { lockPage } from "../base/page-lock.ts";
import { TeamError } from "../base/team-error.ts";
import { type Pipe, type PortLike, pipeOf } from "./pipe.ts";

/** Stands for the pages of this origin in an address. No DNS server knows it, so other devices fail at once. */
const HOST = "pages.invalid";
const OPEN_TIMEOUT_MS = 2_000;

/**
 * Accepts connections from other pages of this origin, because a page cannot accept them from a network. Each connection has a
 * BroadcastChannel of its own.
 */
export async function listenPages(
  port: number,
  onPipe: (pipe: Pipe, remoteHost: string) => void,
): Promise<{ readonly addresses: readonly string[]; close(): Promise<void> }> {
  const release = await lockPage(nameOf(port));
  if (release === undefined)
    throw new TeamError("option_invalid", `cannot listen on port ${port}: another page uses it: choose another port`);
  const opening = new BroadcastChannel(nameOf(port));
  opening.addEventListener("message", ({ data }) => {
    const channel = new BroadcastChannel(String(data));
    onPipe(pipeOf(portOf(channel)), "");
    channel.postMessage("open");
  });
  return {
    addresses: [`${HOST}:${port}`],
    async close() {
      opening.close();
      release();
    },
  };
}

/** True for the address of a page of some origin. */
export function isPageAddress(address: string): boolean {
  return address.startsWith(`${HOST}:`);
}

export function connectPage(address: string): Promise<Pipe> {
  const name = `${nameOf(address.split(":")[1])} ${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;
  const channel = new BroadcastChannel(name);
  const opening = new BroadcastChannel(nameOf(address.split(":")[1]));
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      channel.close();
      opening.close();
      reject(new Error(`${address}: no page answers`));
    }, OPEN_TIMEOUT_MS);
    const opened = () => {
      clearTimeout(timer);
      opening.close();
      resolve(pipeOf(portOf(channel)));
    };
    channel.addEventListener("message", opened, { once: true });
    opening.postMessage(name);
  });
}

function nameOf(port: number | string | undefined): string {
  return `arctic-team port ${port}`;
}

function portOf(channel: BroadcastChannel): PortLike {
  return Object.assign(channel, { start: () => undefined });
}
