import { HostError } from "../base/host-error.ts";
import { lockPage } from "../base/page-lock.ts";
import { type Acceptor, type Listener, type Pipe, type PortLike, pipeOf } from "./pipe.ts";

/** The host name in the address of a page of this origin. It does not resolve, so other devices fail immediately. */
const HOST = "pages.invalid";
const OPEN_TIMEOUT_MS = 2_000;

/**
 * Accepts connections from other pages of this origin, because a page cannot accept them from a network. Each connection has a
 * BroadcastChannel of its own.
 */
export async function listenPages(port: number, acceptor: Acceptor): Promise<Listener> {
  const release = await reservePort(port, acceptor.sharedStore);
  if (release === undefined)
    throw new HostError("option_invalid", `cannot listen on port ${port}: another page uses it: choose another port`);
  const opening = new BroadcastChannel(nameOf(port));
  opening.addEventListener("message", ({ data }) => {
    if (acceptor.isAnswering?.() === false) return;
    const channel = new BroadcastChannel(String(data));
    acceptor.accept(pipeOf(portOf(channel)), "");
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

/** Locks a port. The tabs of one store share the lock. `undefined` if the port belongs to another node. */
async function reservePort(port: number, store: string | undefined): Promise<(() => void) | undefined> {
  if (store === undefined) return lockPage(nameOf(port));
  const release = await lockPage(nameOf(port), "shared");
  if (release === undefined) return undefined;
  const prefix = `${nameOf(port)} of `;
  const { held = [] } = await navigator.locks.query();
  if (held.some(({ name }) => name?.startsWith(prefix) && name !== prefix + store)) return void release();
  const releaseName = await lockPage(prefix + store, "shared");
  return () => {
    releaseName?.();
    release();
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
