import type { NotifySettings } from "./config/config.ts";
import type { Clock } from "./host/clock.ts";

/** The service manager that started this process, if it asks for notifications (sd_notify(3)). */
export interface ServiceManager {
  ready(status: string): void;
  stopping(): void;
}

/**
 * Connects to the manager's unix datagram socket. While the event loop runs, the agent reports twice in each watchdog
 * interval that it is alive. Node has no unix datagram sockets, so this calls libc with koffi, which the data plane uses,
 * too. Throws an Error if that fails.
 */
export async function connectServiceManager(settings: NotifySettings, clock: Clock): Promise<ServiceManager> {
  const send = await datagramsTo(settings.socket);
  if (settings.watchdogMs !== undefined) clock.every(settings.watchdogMs / 2, () => send("WATCHDOG=1"));
  return {
    ready: (status) => send(`READY=1\nSTATUS=${status.replaceAll("\n", " ")}`),
    stopping: () => send("STOPPING=1\nSTATUS=stopping"),
  };
}

const AF_UNIX = 1;
const SOCK_DGRAM = 2;
const SOCK_CLOEXEC = 0o2000000;
const MSG_DONTWAIT = 0x40;
const MSG_NOSIGNAL = 0x4000;
/** `sun_path` of unix(7). */
const PATH_BYTES = 108;

/** Returns a function that sends messages. As in sd_notify(3), a message that cannot be delivered is lost. */
async function datagramsTo(path: string): Promise<(message: string) => void> {
  const { default: koffi } = await import("koffi");
  const libc = koffi.load(null);
  const socket = libc.func("int socket(int domain, int type, int protocol)");
  const sendto = libc.func(
    "long sendto(int fd, const void *data, size_t length, int flags, const void *address, uint32_t address_length)",
  );
  const fd: number = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  if (fd < 0) throw new Error(`NOTIFY_SOCKET: no datagram socket (errno ${koffi.errno()})`);
  const address = unixAddress(path);
  return (message) => {
    const data = Buffer.from(message, "utf8");
    sendto(fd, data, data.length, MSG_DONTWAIT | MSG_NOSIGNAL, address, address.length);
  };
}

/** Builds a `struct sockaddr_un`. A leading `@` stands for the zero byte of an abstract name. */
function unixAddress(path: string): Buffer {
  const name = Buffer.from(path, "utf8");
  if (name.length >= PATH_BYTES) throw new Error(`NOTIFY_SOCKET is longer than ${PATH_BYTES - 1} bytes`);
  const isAbstract = path.startsWith("@");
  if (isAbstract) name[0] = 0;
  const family = Buffer.alloc(2);
  new Uint16Array(family.buffer, family.byteOffset, 1)[0] = AF_UNIX;
  return Buffer.concat([family, name, ...(isAbstract ? [] : [Buffer.alloc(1)])]);
}
