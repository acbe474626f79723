import { once } from "node:events";
import { createServer } from "node:http";
import { type AddressInfo, connect, type Socket } from "node:net";
import { afterEach, describe, expect, it, vi } from "vitest";
import { WebSocketServer } from "ws";
import { clock } from "../../src/base/clock.ts";
import { announcedFormOf, readableFormOf } from "../../src/transport/address.ts";
import type { Pipe } from "../../src/transport/pipe.ts";
import { connectWebSocket, SUBPROTOCOL } from "../../src/transport/web-socket.ts";
import { type ListenOptions, listenWebSocket } from "../../src/transport/web-socket-server.ts";

const CLUSTER = "clu_1";
const KEY = Buffer.alloc(16).toString("base64");
/** A client must mask its frames, but this frame is unmasked. */
const MALFORMED = Buffer.from([0x81, 1, 97]);

const ends: (() => unknown)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
});

async function listen(
  options: ListenOptions = {},
  onPipe: (pipe: Pipe) => void = () => undefined,
  cluster = CLUSTER,
): Promise<string> {
  const { addresses, close } = await listenWebSocket({ host: "127.0.0.1", ...options }, { cluster, accept: onPipe });
  ends.push(close);
  return addresses[0] ?? "";
}

/** Opens an unauthenticated connection that requests a WebSocket upgrade. */
function upgrade(address: string, protocol?: string): Socket {
  const socket = connect(Number(address.split(":")[1]), "127.0.0.1");
  const head = [
    "GET / HTTP/1.1",
    `Host: ${address}`,
    "Connection: Upgrade",
    "Upgrade: websocket",
    "Sec-WebSocket-Version: 13",
    `Sec-WebSocket-Key: ${KEY}`,
    ...(protocol === undefined ? [] : [`Sec-WebSocket-Protocol: ${protocol}`]),
  ];
  socket.write(`${head.join("\r\n")}\r\n\r\n`);
  socket.on("error", () => undefined);
  return socket;
}

describe("the host's WebSocket server", () => {
  it.each([undefined, "other", SUBPROTOCOL])(
    "survives a malformed frame of a stranger that offers %s",
    async (offer) => {
      // Vitest fails the run on an uncaught error.
      const address = await listen({}, (pipe) => pipe.close());
      const stranger = upgrade(address, offer);
      if (offer === SUBPROTOCOL) await once(stranger, "data");
      stranger.write(MALFORMED);
      stranger.resume();
      await once(stranger, "close");
      await connectWebSocket(address, CLUSTER);
    },
  );

  it("closes although a connection never sends a request", async () => {
    const { addresses, close } = await listenWebSocket(
      { host: "127.0.0.1" },
      { cluster: CLUSTER, accept: () => undefined },
    );
    const silent = connect(Number(addresses[0]?.split(":")[1]), "127.0.0.1");
    await once(silent, "connect");
    // Once this connection is open, the server has also accepted the earlier, silent connection.
    await connectWebSocket(addresses[0] ?? "", CLUSTER);
    await close();
  });

  it("says that a port is in use", async () => {
    const address = await listen();
    await expect(listen({ port: Number(address.split(":")[1]) })).rejects.toThrow("another program uses it");
  });
});

describe("a node on the application's own HTTP server", () => {
  const serve = async () => {
    const server = createServer();
    const address = await listen({ server, address: "example.com:443" });
    expect(address).toBe("example.com:443");
    server.listen(0, "127.0.0.1");
    ends.push(() => server.close());
    await once(server, "listening");
    return { server, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
  };

  it("is ready before the server listens, and leaves other WebSockets to the application", async () => {
    const { server, address } = await serve();
    const own = new WebSocketServer({ noServer: true });
    server.on("upgrade", (request, socket, head) => {
      if (request.headers["sec-websocket-protocol"] === "other")
        own.handleUpgrade(request, socket, head, (opened) => opened.send("hello"));
    });
    await connectWebSocket(address, CLUSTER);
    const other = new WebSocket(`ws://${address}/`, "other");
    const [{ data }] = await once(other, "message");
    expect(data).toBe("hello");
    other.close();
  });

  it("shares the server with other clusters, and gets only the connections of its own", async () => {
    const { server, address } = await serve();
    const accepted: string[] = [];
    for (const cluster of ["clu_2", "clu_3"]) await listen({ server }, () => accepted.push(cluster), cluster);
    for (const cluster of ["clu_3", CLUSTER, "clu_2"]) await connectWebSocket(address, cluster);
    expect(accepted).toEqual(["clu_3", "clu_2"]);
    await expect(connectWebSocket(address, "clu_4")).rejects.toThrow(address);
    await expect(listen({ server })).rejects.toMatchObject({ code: "option_invalid" });
    await once(upgrade(address, SUBPROTOCOL).resume(), "close");
    expect(accepted).toHaveLength(2);
  });

  it("hears of another cluster only once it has long been the server's only cluster, and not from a search", async () => {
    const server = createServer().listen(0, "127.0.0.1");
    ends.push(() => server.close());
    const onOtherCluster = vi.fn();
    const node = await listenWebSocket(
      { server, host: "127.0.0.1" },
      { cluster: CLUSTER, accept: vi.fn(), onOtherCluster },
    );
    ends.push(node.close);
    const callsAfterDial = async (isSearch: boolean) => {
      await connectWebSocket(node.addresses[0] ?? "", "clu_2", isSearch).catch(() => undefined);
      return onOtherCluster.mock.calls.length;
    };
    expect(await callsAfterDial(false)).toBe(0);
    const later = vi.spyOn(clock, "elapsedMs").mockReturnValue(Number.MAX_SAFE_INTEGER);
    ends.push(() => later.mockRestore());
    expect([await callsAfterDial(true), await callsAfterDial(false)]).toEqual([0, 1]);
    await (await listenWebSocket({ server }, { cluster: "clu_2", accept: vi.fn() })).close();
    expect(await callsAfterDial(false)).toBe(1);
  });

  it("closes WebSockets that have no handler", async () => {
    const { address } = await serve();
    await once(upgrade(address, "other").resume(), "close");
  });
});

describe("a URL in a peer record", () => {
  it.each(["ws://example.com:443/", "wss://my-site.example/A_b/%20c?tenant=1", "ws://[::1]:80/sync"])(
    "keeps %s",
    (url) => {
      expect(announcedFormOf(url)).toMatch(/^[A-Za-z0-9.-]+:1$/);
      expect(readableFormOf(announcedFormOf(url))).toBe(new URL(url).href);
    },
  );

  it("is host:port if that means the same", () => {
    expect(["wss://example.com", "ws://example.com/"].map(announcedFormOf)).toEqual([
      "example.com:443",
      "example.com:80",
    ]);
  });
});
