import { once } from "node:events";
import { fstatSync } from "node:fs";
import net from "node:net";
import { connect as connectTls, createServer as createTlsServer, type TLSSocket } from "node:tls";
import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import koffi from "koffi";
import { afterEach, expect, test } from "vitest";
import { parseAddress } from "../../src/base/addresses/cidr.ts";
import { innerSocket } from "../../src/base/linux/inner-sockets.ts";
import { libc, SocketError } from "../../src/base/linux/libc.ts";
import { createTlsIdentity } from "../../src/pegasus/link/certificate.ts";
import { fdOf, type OnRead, readInto } from "../../src/pegasus/link/node-internals.ts";
import {
  acceptedEndpoints,
  bindTransparent,
  checkTransparent,
  isBindable,
  listenTransparent,
} from "../../src/pegasus/link/socket.ts";
import { ServerDial } from "../../src/pegasus/splice/dial.ts";
import { KEEP_ALIVE, prepareLanSocket } from "../../src/pegasus/splice/lan-socket.ts";
import { closeDescriptor } from "../../src/pegasus/splice/poller.ts";
import { readPiece } from "../../src/pegasus/splice/socket-io.ts";
import { freePort, listen, listenBare } from "./pegasus/splice-world.ts";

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

/** Reads the text that has arrived at a descriptor. */
function textAt(fd: number): string {
  const piece = readPiece(fd, 1000);
  return typeof piece === "string" ? "" : piece.bytes.toString();
}

test("an accepted connection stays open after its listener is closed", async () => {
  const accepted = Promise.withResolvers<number>();
  const { port, listener } = listenBare(accepted.resolve);
  const client = net.connect(port, "127.0.0.1");
  cleanUps.push(() => client.destroy());
  const fd = await accepted.promise;
  cleanUps.push(() => closeDescriptor(fd));
  listener.close();
  client.write("still here");
  await expect.poll(() => textAt(fd)).toBe("still here");
});

test("a listener accepts a burst that is larger than its batches", async () => {
  const fds: number[] = [];
  const { port, listener } = listenBare((fd) => fds.push(fd));
  const clients = Array.from({ length: 200 }, () => net.connect(port, "127.0.0.1"));
  cleanUps.push(() => {
    listener.close();
    for (const client of clients) client.destroy();
    for (const fd of fds) closeDescriptor(fd);
  });
  await expect.poll(() => fds.length).toBe(200);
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

/** Dials from the first free source. Resolves with the descriptor, or with the reason for the failure. */
const dialled = (port: number, ...sources: Parameters<typeof bindTransparent>[0][]): Promise<number | string> =>
  new Promise((resolve) => {
    const take = (fd: number): void => {
      cleanUps.push(() => closeDescriptor(fd));
      resolve(fd);
    };
    new ServerDial(
      {
        server: at("127.0.0.1", port),
        timeoutMs: 60_000,
        sources: sources.map((source) => (bind) => bindTransparent(source, 0, bind)),
      },
      { dialled: take, dialFailed: resolve },
    );
  });

describeUnlessMissing(missing, "a dial from a bound descriptor", () => {
  test("uses that address and port, and reports when it is connected", async () => {
    const sourcePort = await freePort();
    const fd = await dialled(await echoServer(), at("127.0.0.1", sourcePort));
    await expect.poll(() => textAt(Number(fd))).toBe(`127.0.0.1 ${sourcePort}\n`);
  });

  test("can use an address that no interface has, if the first source is taken", async () => {
    const port = await echoServer();
    const fd = await dialled(port, at("127.0.0.1", port), at("127.9.9.9", 0));
    await expect.poll(() => textAt(Number(fd))).toMatch(/^127\.9\.9\.9 \d+\n$/);
  });

  test("reports a port that is taken, so that the splice tries the next source", async () => {
    const taken = net.createServer();
    cleanUps.push(() => taken.close());
    const takenPort = await listen(taken);
    await expect(bound(at("127.0.0.1", takenPort))).rejects.toMatchObject({ code: "EADDRINUSE" });
  });

  test("reports a refused connection", async () => {
    expect(await dialled(await freePort(), at("127.0.0.1", 0))).toBe("connect_refused");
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

test("fdOf returns the descriptor of a socket until it is closed", async () => {
  const socket = net.connect(await echoServer(), "127.0.0.1");
  await once(socket, "connect");
  expect(fstatSync(fdOf(socket) ?? -1).isSocket()).toBe(true);
  socket.destroy();
  expect(fdOf(socket)).toBeUndefined();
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
    expect(acceptedEndpoints(fdOf(accepted) ?? -1)).toEqual({
      source: at(to, accepted.remotePort ?? 0),
      destination: at(to, port),
    });
    accepted.destroy();
    expect(acceptedEndpoints(fdOf(accepted) ?? -1)).toBeUndefined();
  },
);

test("thousands of sockets can be requested in one turn of the event loop", async () => {
  const closed = Array.from({ length: 2000 }, async () => libc().close(await innerSocket(4)));
  expect(new Set(await Promise.all(closed))).toEqual(new Set([0]));
});
