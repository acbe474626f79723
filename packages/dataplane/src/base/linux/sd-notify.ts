import { lastError, libc, SOCK_CLOEXEC, SOCK_DGRAM, SOCK_NONBLOCK } from "./libc.ts";
import { AF_UNIX, unixAddress } from "./unix-socket.ts";

/** `sun_path` of unix(7). */
const PATH_BYTES = 108;

/**
 * Returns a function that sends messages to the service manager, see sd_notify(3). A message that cannot be delivered
 * is lost. It uses the C library, because Node has no unix datagram sockets.
 * @param path from NOTIFY_SOCKET.
 * @throws Error if the socket cannot be created.
 */
export function notifierFor(path: string): (message: string) => void {
  if (Buffer.byteLength(path) >= PATH_BYTES) throw new Error(`NOTIFY_SOCKET is longer than ${PATH_BYTES - 1} bytes`);
  const fd = libc().socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  if (fd < 0) throw lastError("socket", "NOTIFY_SOCKET");
  const address = unixAddress(path);
  return (message) => {
    const bytes = Buffer.from(message, "utf8");
    libc().sendto(fd, bytes, bytes.length, 0, address, address.length);
  };
}

/** Tells the service manager that this service is ready. Does nothing without a socket. Call it once. */
export function notifyReady(path: string | undefined): void {
  if (path !== undefined) notifierFor(path)("READY=1");
}
