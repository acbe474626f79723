import { lastError, libc, SOCK_CLOEXEC, SOCK_STREAM } from "./libc.ts";

export const AF_UNIX = 1;
const BACKLOG = 4;

/** struct sockaddr_un. An `@` at the start stands for the zero byte of an abstract name. */
export function unixAddress(path: string): Buffer {
  return Buffer.concat([Buffer.from([AF_UNIX, 0]), Buffer.from(path.replace(/^@/, "\0"), "utf8")]);
}

/**
 * Creates a listening unix socket that another process can inherit. The file remains when the descriptor is closed.
 * @throws SocketError
 */
export function listenUnix(path: string): number {
  const fd = libc().socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0) throw lastError("socket", path);
  const address = unixAddress(path);
  for (const [call, done] of [
    ["bind", () => libc().bind(fd, address, address.length)],
    ["listen", () => libc().listen(fd, BACKLOG)],
  ] as const) {
    if (done() === 0) continue;
    const error = lastError(call, path);
    libc().close(fd);
    throw error;
  }
  return fd;
}
