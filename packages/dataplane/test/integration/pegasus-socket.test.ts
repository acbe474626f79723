import { once } from "node:events";
import { fstatSync } from "node:fs";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { connect as connectTls, createServer as createTlsServer, type TLSSocket } from "node:tls";
import koffi from "koffi";
import { afterEach, describe, expect, test } from "vitest";
import { describeUnlessMissing } from "../../../../test/support/needs.ts";
import { parseAddress } from "../../src/addresses/cidr.ts";
import { innerSocket } from "../../src/linux/inner-sockets.ts";
import { libc, SocketError } from "../../src/linux/libc.ts";
import { createTlsIdentity } from "../../src/pegasus/link/certificate.ts";
import {
  adoptAccepted,
  fdOf,
  type OnRead,
  plainSocket,
  readInto,
  socketFromFd,
} from "../../src/pegasus/link/node-internals.ts";
import {
  acceptedEndpoints,
  bindTransparent,
  checkTransparent,
  isBindable,
  listenTransparent,
} from "../../src/pegasus/link/socket.ts";
import { KEEP_ALIVE, prepareLanSocket } from "../../src/pegasus/splice/lan-socket.ts";
import { freePort, listen } from "./pegasus/splice-world.ts";

/** Checks Pegasus' Linux sockets, and each private API in node-internals.ts on the running Node. */

const missing = (() => {
  try {
    checkTransparent();
    return undefined;
  } catch (error) {
    return `transparent sockets need CAP_NET_RAW: ${String(error)}`;
  }
})();

const cleanUps: (() => void)[] = [];
afterEach(() => {
  for (const cleanUp of cleanUps.splice(0)) cleanUp();
});

const at = (text: string, port: number) => {
  const address = parseAddress(text);
  if (address === undefined) throw new Error(text);
  return { address, port };
};

/** Collects text through a shared buffer. `mayRead` decides after each read whether to continue. */
function collector(mayRead: () => boolean) {
  const pieces: string[] = [];
  const onread: OnRead = {
    buffer: Buffer.alloc(64 * 1024),
    callback: (length, buffer) => {
      pieces.push(Buffer.from(buffer.subarray(0, length)).toString());
      return mayRead();
    },
  };
  return { onread, text: () => pieces.join("") };
}

async function echoServer(host = "127.0.0.1") {
  const server = net.createServer({ allowHalfOpen: true }, (socket) => {
    cleanUps.push(() => socket.destroy());
    socket.on("error", () => {});
    socket.write(`${socket.remoteAddress?.replace("::ffff:", "")} ${socket.remotePort}\n`);
    socket.pipe(socket);
  });
  cleanUps.push(() => server.close());
  server.listen(0, host);
  await once(server, "listening");
  return (server.address() as net.AddressInfo).port;
}

describe("an accepted connection", () => {
  test("reads nothing after adoption until it is resumed, can pause, and receives the end", async () => {
    const server = net.createServer({ pauseOnConnect: true, allowHalfOpen: true });
    cleanUps.push(() => server.close());
    const accepted = once(server, "connection") as Promise<[net.Socket]>;
    const client = net.connect(await listen(server), "127.0.0.1");
    cleanUps.push(() => client.destroy());
    client.write("first");
    const [socket] = await accepted;
    let mayRead = false;
    const { onread, text } = collector(() => mayRead);
    const adopted = adoptAccepted(socket, onread);
    cleanUps.push(() => adopted.destroy());
    await sleep(50);
    expect(text()).toBe("");
    adopted.resume();
    await expect.poll(text, { timeout: 60_000 }).toBe("first");
    client.end("second");
    await sleep(50);
    expect(text()).toBe("first");
    mayRead = true;
    const ended = once(adopted, "end");
    adopted.resume();
    await ended;
    expect(text()).toBe("firstsecond");
    adopted.end("bye");
    const [bye] = (await once(client, "data")) as [Buffer];
    expect(bye.toString()).toBe("bye");
  });

  test("stays open after its server has stopped listening", async () => {
    const server = net.createServer({ pauseOnConnect: true });
    const accepted = once(server, "connection") as Promise<[net.Socket]>;
    const client = net.connect(await listen(server), "127.0.0.1");
    cleanUps.push(() => client.destroy());
    const adopted = adoptAccepted((await accepted)[0], collector(() => true).onread);
    cleanUps.push(() => adopted.destroy());
    server.close();
    adopted.write("still here");
    expect(String(await once(client, "data"))).toBe("still here");
  });
});

describeUnlessMissing(missing, "a connection to a transparent listener", () => {
  test("inherits TCP_NODELAY and keep-alive from its listener", async () => {
    const server = net.createServer({ pauseOnConnect: true });
    cleanUps.push(() => server.close());
    const accepted = once(server, "connection") as Promise<[net.Socket]>;
    const port = await freePort();
    server.listen({ fd: await listenTransparent(at("127.0.0.1", port), 16, prepareLanSocket) });
    await once(server, "listening");
    const client = net.connect(port, "127.0.0.1");
    cleanUps.push(() => client.destroy());
    const [socket] = await accepted;
    cleanUps.push(() => socket.destroy());
    const { fd } = (socket as unknown as { _handle: { fd: number } })._handle;
    const SOL_SOCKET = 1;
    const SO_KEEPALIVE = 9;
    const TCP = 6;
    const TCP_NODELAY = 1;
    const TCP_KEEPIDLE = 4;
    expect(optionOf(fd, TCP, TCP_NODELAY)).toBe(1);
    expect(optionOf(fd, SOL_SOCKET, SO_KEEPALIVE)).toBe(1);
    expect(optionOf(fd, TCP, TCP_KEEPIDLE)).toBe(KEEP_ALIVE.idleS);
  });
});

function optionOf(fd: number, level: number, name: number): number {
  const read = koffi
    .load(null)
    .func("int getsockopt(int fd, int level, int name, _Out_ int *value, _Inout_ uint32_t *length)");
  const value = [0];
  expect(read(fd, level, name, value, [4])).toBe(0);
  return value[0] ?? Number.NaN;
}

const bound = (source: Parameters<typeof bindTransparent>[0]): Promise<number> =>
  new Promise((resolve, reject) =>
    bindTransparent(source, 0, (socket) => (typeof socket === "number" ? resolve(socket) : reject(socket))),
  );

describeUnlessMissing(missing, "a dial from a bound descriptor", () => {
  test("uses that address and port, reads nothing until it is resumed, and reports when it is connected", async () => {
    const port = await echoServer();
    const sourcePort = await freePort();
    const { onread, text } = collector(() => true);
    const socket = socketFromFd(await bound(at("127.0.0.1", sourcePort)), onread);
    cleanUps.push(() => socket.destroy());
    socket.connect({ host: "127.0.0.1", port });
    await once(socket, "connect");
    await sleep(50);
    expect(text()).toBe("");
    socket.resume();
    await expect.poll(text, { timeout: 60_000 }).toBe(`127.0.0.1 ${sourcePort}\n`);
  });

  test("can use an address that no interface has", async () => {
    const port = await echoServer();
    const { onread, text } = collector(() => true);
    const socket = socketFromFd(await bound(at("127.9.9.9", 0)), onread);
    cleanUps.push(() => socket.destroy());
    socket.connect({ host: "127.0.0.1", port });
    await once(socket, "connect");
    socket.resume();
    await expect.poll(text, { timeout: 60_000 }).toMatch(/^127\.9\.9\.9 \d+\n$/);
  });

  test("reports a port that is taken, so that the splice tries the next source", async () => {
    const taken = net.createServer();
    cleanUps.push(() => taken.close());
    const takenPort = await listen(taken);
    await expect(bound(at("127.0.0.1", takenPort))).rejects.toMatchObject({ code: "EADDRINUSE" });
  });

  test("reports a refused connection as an error with its code", async () => {
    const socket = socketFromFd(await bound(at("127.0.0.1", 0)), collector(() => true).onread);
    socket.connect({ host: "127.0.0.1", port: await freePort() });
    const [error] = (await once(socket, "close").then(
      () => [undefined],
      (reason: unknown) => [reason],
    )) as [NodeJS.ErrnoException | undefined];
    expect(error?.code).toBe("ECONNREFUSED");
  });
});

describeUnlessMissing(missing, "a transparent listener", () => {
  test.each(["127.0.0.1", "::1"])(
    "at %s shares its port with other workers and serves Node's own server",
    async (host) => {
      const port = await freePort();
      const fds = [
        await listenTransparent(at(host, port), 16, prepareLanSocket),
        await listenTransparent(at(host, port), 16, prepareLanSocket),
      ];
      let accepted = 0;
      for (const fd of fds) {
        const server = net.createServer((socket) => {
          accepted += 1;
          socket.end();
        });
        cleanUps.push(() => server.close());
        server.listen({ fd });
        await once(server, "listening");
      }
      for (let turn = 0; turn < 10; turn++) {
        const client = net.connect(port, host);
        client.resume();
        await once(client, "close");
      }
      expect(accepted).toBe(10);
    },
  );

  test("throws an error that names the port if another socket uses it", async () => {
    const taken = net.createServer();
    cleanUps.push(() => taken.close());
    const port = await listen(taken);
    await expect(listenTransparent(at("127.0.0.1", port), 16, prepareLanSocket)).rejects.toThrow(
      new SocketError("bind", `127.0.0.1 port ${port}`, 98),
    );
  });
});

test("a plain socket connects, reads through onread and ends", async () => {
  const port = await echoServer();
  const { onread, text } = collector(() => true);
  const socket = plainSocket(onread);
  socket.connect({ host: "127.0.0.1", port });
  socket.resume();
  socket.end("hello");
  await once(socket, "close");
  expect(text()).toMatch(/^127\.0\.0\.1 \d+\nhello$/);
});

test("fdOf returns the descriptor of a socket until it is closed", async () => {
  const socket = net.connect(await echoServer(), "127.0.0.1");
  await once(socket, "connect");
  expect(fstatSync(fdOf(socket) ?? -1).isSocket()).toBe(true);
  socket.destroy();
  expect(fdOf(socket)).toBeUndefined();
});

test("a socket whose write fails still delivers the data that arrived before the reset", async () => {
  const server = net.createServer({ pauseOnConnect: true });
  cleanUps.push(() => server.close());
  const accepted = once(server, "connection") as Promise<[net.Socket]>;
  const client = net.connect(await listen(server), "127.0.0.1");
  const { onread, text } = collector(() => true);
  // The socket stays paused, so Node itself reads nothing.
  const socket = adoptAccepted((await accepted)[0], onread);
  client.write("early answer", () => client.resetAndDestroy());
  await once(client, "close");
  expect(text()).toBe("");
  const writer = setInterval(() => socket.write("upload"), 5);
  cleanUps.push(() => clearInterval(writer));
  await once(socket, "error");
  expect([text(), fdOf(socket)]).toEqual(["early answer", undefined]);
});

test("an open TLS socket reads into one buffer from then on, and receives the end", async () => {
  const { privateKey: key, certificate: cert } = createTlsIdentity();
  const server = createTlsServer({ key, cert });
  cleanUps.push(() => server.close());
  const accepted = once(server, "secureConnection") as Promise<[TLSSocket]>;
  const client = connectTls({ port: await listen(server), rejectUnauthorized: false });
  cleanUps.push(() => client.destroy());
  const [socket] = await accepted;
  const { onread, text } = collector(() => true);
  let asEvents = "";
  socket.on("data", (chunk) => {
    asEvents += chunk;
  });
  readInto(socket, onread);
  const sent = "many bytes ".repeat(20_000);
  client.end(sent);
  await once(socket, "end");
  expect([text() === sent, asEvents]).toEqual([true, ""]);
});

test("isBindable recognises this host's own addresses", () => {
  const bindable = ["127.0.0.1", "127.1.2.3", "::1", "198.51.100.1", "2001:db8::1"].map((text) =>
    isBindable(at(text, 0).address),
  );
  expect(bindable).toEqual([true, true, true, false, false]);
});

test.each([
  ["127.0.0.1", "127.0.0.1"],
  ["::1", "::1"],
  // An IPv4 connection to a dual-stack listener.
  ["::", "127.0.0.1"],
])(
  "the endpoints of a connection that a listener on %s accepted at %s are read until it is closed",
  async (host, to) => {
    const server = net.createServer({ pauseOnConnect: true });
    cleanUps.push(() => server.close());
    server.listen(0, host);
    await once(server, "listening");
    const { port } = server.address() as net.AddressInfo;
    const client = net.connect(port, to);
    cleanUps.push(() => client.destroy());
    const [accepted] = (await once(server, "connection")) as [net.Socket];
    expect(acceptedEndpoints(accepted)).toEqual({
      source: at(to, accepted.remotePort ?? 0),
      destination: at(to, port),
    });
    accepted.destroy();
    expect(acceptedEndpoints(accepted)).toBeUndefined();
  },
);

test("thousands of sockets can be requested in one turn of the event loop", async () => {
  const closed = Array.from({ length: 2000 }, async () => libc().close(await innerSocket(4)));
  expect(new Set(await Promise.all(closed))).toEqual(new Set([0]));
});
