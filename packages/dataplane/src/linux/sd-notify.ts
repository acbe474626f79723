import { libc, SOCK_CLOEXEC, SOCK_DGRAM } from "./libc.ts";
import { AF_UNIX, unixAddress } from "./unix-socket.ts";

/**
 * Notifies the service manager that this service is ready, see sd_notify(3). Does nothing without a socket. Node has no
 * datagram sockets of this family.
 * @param path from NOTIFY_SOCKET.
 */
export function notifyReady(path: string | undefined): void {
  if (path === undefined) return;
  const fd = libc().socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  const address = unixAddress(path);
  const message = Buffer.from("READY=1");
  libc().sendto(fd, message, message.length, 0, address, address.length);
  libc().close(fd);
}
