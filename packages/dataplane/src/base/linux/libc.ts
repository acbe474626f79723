import koffi from "koffi";

/** struct msghdr with one part (struct iovec). */
export interface MessageHeader {
  readonly name: Uint8Array;
  readonly nameLength: number;
  readonly part: { readonly bytes: Uint8Array; readonly length: number };
  readonly partCount: 1;
  readonly control: Uint8Array | null;
  readonly controlLength: number;
  readonly flags: 0;
}

/** Functions of the C library that Node does not offer. See their manual pages. */
export interface Libc {
  /** `async` makes the call on a thread of libuv's pool. */
  readonly socket: ((domain: number, type: number, protocol: number) => number) & {
    async(domain: number, type: number, protocol: number, done: (error: unknown, fd: number) => void): void;
  };
  setsockopt(fd: number, level: number, name: number, value: Uint8Array, length: number): number;
  getsockopt(fd: number, level: number, name: number, value: Uint8Array, length: Uint8Array): number;
  bind(fd: number, address: Uint8Array, length: number): number;
  listen(fd: number, backlog: number): number;
  accept4(fd: number, address: null, length: null, flags: number): number;
  connect(fd: number, address: Uint8Array, length: number): number;
  shutdown(fd: number, how: number): number;
  epoll_create1(flags: number): number;
  epoll_ctl(epollFd: number, operation: number, fd: number, event: Uint32Array): number;
  epoll_wait(epollFd: number, events: Uint32Array, most: number, timeoutMs: number): number;
  getpeername(fd: number, address: Uint8Array, length: Uint8Array): number;
  getsockname(fd: number, address: Uint8Array, length: Uint8Array): number;
  send(fd: number, message: Uint8Array, length: number, flags: number): number | bigint;
  sendto(fd: number, message: Uint8Array, length: number, flags: number, to: Uint8Array, size: number): number | bigint;
  recv(fd: number, into: Uint8Array, length: number, flags: number): number | bigint;
  sendmsg(fd: number, message: MessageHeader, flags: number): number | bigint;
  /** Fills the message's buffers. Its lengths do not change. */
  recvmsg(fd: number, message: MessageHeader, flags: number): number | bigint;
  fcntl(fd: number, command: number, argument: number): number;
  close(fd: number): number;
  pipe2(fds: Int32Array, flags: number): number;
  setns(fd: number, type: number): number;
  unshare(flags: number): number;
  prctl(option: number, value: number, zero3: 0, zero4: 0, zero5: 0): number;
  capset(header: Uint32Array, data: Uint32Array): number;
  if_nametoindex(name: string): number;
  /** Does nothing if the C library is not glibc. */
  malloc_trim(padBytes: number): number;
  /** For calls that older C libraries lack. */
  syscall(number: number, first: number, second: number, third: 0, fourth: 0, fifth: 0): number;
  /** The descriptor is closed on exec. */
  fsopen(name: string): number;
}

export const SOCK_STREAM = 1;
export const SOCK_DGRAM = 2;
export const SOCK_RAW = 3;
export const SOCK_NONBLOCK = 0o4000;
export const SOCK_CLOEXEC = 0o2000000;
export const SOL_SOCKET = 1;
export const CLONE_NEWNET = 0x40000000;

/** The system call number of fsopen, which is the same on all architectures. */
const FSOPEN = 430;

let loaded: Libc | undefined;

/** Loaded on first use. */
export function libc(): Libc {
  if (loaded !== undefined) return loaded;
  const library = koffi.load(null);
  const messageHeader = koffi.pointer(
    koffi.struct({
      name: "void *",
      nameLength: "uint32_t",
      part: koffi.pointer(koffi.struct({ bytes: "void *", length: "size_t" })),
      partCount: "size_t",
      control: "void *",
      controlLength: "size_t",
      flags: "int",
    }),
  );
  loaded = {
    socket: library.func("int socket(int domain, int type, int protocol)"),
    setsockopt: library.func("int setsockopt(int fd, int level, int name, const void *value, uint32_t length)"),
    getsockopt: library.func("int getsockopt(int fd, int level, int name, void *value, void *length)"),
    bind: library.func("int bind(int fd, const void *address, uint32_t length)"),
    listen: library.func("int listen(int fd, int backlog)"),
    accept4: library.func("int accept4(int fd, void *address, void *length, int flags)"),
    connect: library.func("int connect(int fd, const void *address, uint32_t length)"),
    shutdown: library.func("int shutdown(int fd, int how)"),
    epoll_create1: library.func("int epoll_create1(int flags)"),
    epoll_ctl: library.func("int epoll_ctl(int epoll_fd, int operation, int fd, void *event)"),
    epoll_wait: library.func("int epoll_wait(int epoll_fd, void *events, int most, int timeout)"),
    getpeername: library.func("int getpeername(int fd, void *address, void *length)"),
    getsockname: library.func("int getsockname(int fd, void *address, void *length)"),
    send: library.func("long send(int fd, const void *message, size_t length, int flags)"),
    sendto: library.func(
      "long sendto(int fd, const void *message, size_t length, int flags, const void *to, uint32_t size)",
    ),
    recv: library.func("long recv(int fd, void *into, size_t length, int flags)"),
    sendmsg: library.func("sendmsg", "long", ["int", messageHeader, "int"]),
    recvmsg: library.func("recvmsg", "long", ["int", messageHeader, "int"]),
    fcntl: library.func("int fcntl(int fd, int command, int argument)"),
    close: library.func("int close(int fd)"),
    pipe2: library.func("int pipe2(void *fds, int flags)"),
    setns: library.func("int setns(int fd, int type)"),
    unshare: library.func("int unshare(int flags)"),
    prctl: library.func("int prctl(int option, long value, long zero3, long zero4, long zero5)"),
    capset: library.func("int capset(void *header, const void *data)"),
    if_nametoindex: library.func("uint32_t if_nametoindex(const char *name)"),
    malloc_trim: optional(() => library.func("int malloc_trim(size_t pad)")),
    syscall: library.func("int syscall(long number, long first, long second, long third, long fourth, long fifth)"),
    fsopen: (name) => library.func("int syscall(long number, const char *name, long flags)")(FSOPEN, name, 1),
  };
  return loaded;
}

function optional(find: () => (value: number) => number): (value: number) => number {
  try {
    return find();
  } catch {
    return () => 0;
  }
}

/** A system call that failed; `code` is the errno's name. */
export class SocketError extends Error {
  readonly code: string;

  constructor(call: string, what: string, errno: number) {
    const code = errorName(errno);
    super(`${call} failed for ${what}: ${code}`);
    this.name = "SocketError";
    this.code = code;
  }
}

/** The error of the last call. Call it at once, because the next call overwrites the error. */
export function lastError(call: string, what: string): SocketError {
  return new SocketError(call, what, koffi.errno());
}

/** The name of an errno, such as `ECONNRESET`. */
export const errorName = (errno: number): string => ERRNO_NAMES.get(errno) ?? `errno ${errno}`;

/** The name of the last call's error. Call it at once, because the next call overwrites the error. */
export const lastErrorName = (): string => errorName(koffi.errno());

/**
 * Whether the last call failed only because it would have blocked. Much cheaper than creating an error with a stack
 * trace.
 */
export const wouldBlock = (): boolean => koffi.errno() === koffi.os.errno.EAGAIN;

const ERRNO_NAMES: ReadonlyMap<number, string> = new Map(
  Object.entries(koffi.os.errno).map(([name, value]) => [Number(value), name]),
);
