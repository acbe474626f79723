import koffi from "koffi";
import { lastError, libc } from "../../base/linux/libc.ts";

/**
 * Watches the descriptors of clients and servers, which need none of `net.Socket`'s streams and events. They are in one
 * epoll set (epoll(7)), and Node's event loop watches that set. Events are edge-triggered, and closing a descriptor ends
 * its watch.
 */

export interface Polled {
  /** @param events a combination of the {@link EVENTS}. */
  ready(events: number): void;
  /** The other side's FIN or reset has arrived. Called ahead of `ready`. */
  endArrived?(events: number): void;
}

/** One descriptor's watch. It has no owner once the descriptor is closed, because its number may be reused. */
interface Watch {
  owner: Polled | undefined;
  /** The events that were fetched, and are not yet reported. */
  events: number;
}

export const EVENTS = {
  readable: 0x1,
  /** A read stops at urgent data, even if more data follows. */
  urgent: 0x2,
  writable: 0x4,
  failed: 0x8,
  /** The connection has failed, or both directions have ended. */
  broken: 0x8 | 0x10,
  /** The other side has ended its direction. */
  ended: 0x2000,
} as const;

const EPOLL_CLOEXEC = 0o2000000;
const EPOLL_CTL_ADD = 1;
const EPOLLET = 2 ** 31;
const WATCHED = EVENTS.readable + EVENTS.urgent + EVENTS.writable + EVENTS.ended + EPOLLET;
/** struct epoll_event in 32-bit words. It is packed only on x86-64. */
const LAYOUT = process.arch === "x64" ? { words: 3, fdAt: 1 } : { words: 4, fdAt: 2 };
const EVENTS_PER_TURN = 256;
/** Bounds {@link reportEnds} if events arrive as fast as they are fetched. */
const BATCHES_FOR_ENDS = 16;

const request = new Uint32Array(LAYOUT.words);
const events = new Uint32Array(LAYOUT.words * EVENTS_PER_TURN);
const watchByFd: (Watch | undefined)[] = [];
/** The watches with events. */
let due: Watch[] = [];
/** The epoll set. The garbage collector would end the event loop's watch if nothing referred to `poll`. */
let set: { readonly fd: number; readonly poll: ReturnType<typeof koffi.node.poll> } | undefined;

/**
 * Reports the descriptor's events to `owner`, beginning with its present state. A later call replaces the owner.
 * @throws SocketError if the kernel refuses the watch.
 */
export function watchDescriptor(fd: number, owner: Polled): void {
  const known = watchByFd[fd];
  if (known !== undefined) {
    known.owner = owner;
    return;
  }
  set ??= openSet();
  request[0] = WATCHED;
  request[LAYOUT.fdAt] = fd;
  if (libc().epoll_ctl(set.fd, EPOLL_CTL_ADD, fd, request) !== 0) throw lastError("epoll_ctl", `descriptor ${fd}`);
  watchByFd[fd] = { owner, events: 0 };
}

/** Closes a descriptor, whether or not it is watched. */
export function closeDescriptor(fd: number): void {
  const watch = watchByFd[fd];
  if (watch !== undefined) watch.owner = undefined;
  watchByFd[fd] = undefined;
  libc().close(fd);
}

/** Reports every end that the kernel has received by now. The other events follow in this turn of the event loop. */
export function reportEnds(): void {
  if (set === undefined) return;
  const wasIdle = due.length === 0;
  for (let batch = 0; batch < BATCHES_FOR_ENDS; batch += 1) if (fetchEvents(set.fd) < EVENTS_PER_TURN) break;
  if (wasIdle && due.length > 0) setImmediate(reportEvents);
}

function openSet(): NonNullable<typeof set> {
  const fd = libc().epoll_create1(EPOLL_CLOEXEC);
  if (fd < 0) throw lastError("epoll_create1", "the connections of clients and servers");
  const poll = koffi.node.poll(fd, { readable: true }, () => dispatch(fd));
  poll.unref();
  return { fd, poll };
}

function dispatch(fd: number): void {
  try {
    fetchEvents(fd);
    reportEvents();
  } catch (error) {
    // Node does not see an exception in koffi's callback.
    setImmediate(() => {
      throw error;
    });
  }
}

/** Returns the number of descriptors with events. */
function fetchEvents(fd: number): number {
  const count = libc().epoll_wait(fd, events, EVENTS_PER_TURN, 0);
  for (let at = 0; at < count; at += 1) {
    const watch = watchByFd[events[at * LAYOUT.words + LAYOUT.fdAt] ?? -1];
    if (watch === undefined) continue;
    if (watch.events === 0) due.push(watch);
    watch.events |= events[at * LAYOUT.words] ?? 0;
    if ((watch.events & (EVENTS.ended | EVENTS.broken)) !== 0) watch.owner?.endArrived?.(watch.events);
  }
  return count;
}

function reportEvents(): void {
  const watches = due;
  due = [];
  for (const watch of watches) {
    const fetched = watch.events;
    watch.events = 0;
    watch.owner?.ready(fetched);
  }
}
