import { createCipheriv, createHash } from "node:crypto";
import { once } from "node:events";
import { existsSync, readlinkSync } from "node:fs";
import net from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { libc } from "../../src/base/linux/libc.ts";
import type { Flow } from "../../src/pegasus/flows/flow.ts";
import { fdOf } from "../../src/pegasus/link/node-internals.ts";
import { Limiter } from "../../src/pegasus/splice/limiter.ts";
import { Splice } from "../../src/pegasus/splice/splice.ts";
import { createSpliceWorld, freePort, listen, listenBare, type SpliceWorld } from "./pegasus/splice-world.ts";

/** Tests splices over a real link. */

const MEGABYTE = 1024 * 1024;

/** Pseudo-random bytes from a seed. */
function* randomBytesOf(seed: number, total: number): Generator<Buffer> {
  const cipher = createCipheriv("aes-128-ctr", Buffer.alloc(16, seed), Buffer.alloc(16));
  for (let left = total; left > 0; left -= MEGABYTE) yield cipher.update(Buffer.alloc(Math.min(left, MEGABYTE)));
}

async function send(socket: net.Socket, seed: number, total: number): Promise<string> {
  const hash = createHash("sha256");
  for (const piece of randomBytesOf(seed, total)) {
    hash.update(piece);
    if (!socket.write(piece)) await once(socket, "drain");
  }
  socket.end();
  return hash.digest("hex");
}

async function receive(
  socket: net.Socket,
  onProgress?: (bytes: number) => void,
): Promise<{ digest: string; bytes: number }> {
  const hash = createHash("sha256");
  let bytes = 0;
  // By default, the end of the iteration destroys the socket, although its other direction is still open.
  for await (const piece of socket.iterator({ destroyOnReturn: false })) {
    hash.update(piece);
    bytes += piece.length;
    onProgress?.(bytes);
  }
  return { digest: hash.digest("hex"), bytes };
}

async function until(holds: () => boolean, what: string): Promise<void> {
  for (let waited = 0; !holds(); waited += 10) {
    if (waited > 60_000) throw new Error(`not within 60 s: ${what}`);
    await sleep(10);
  }
}

function endOf(socket: net.Socket): Promise<string> {
  return new Promise((resolve) => {
    socket.on("error", (error: NodeJS.ErrnoException) => resolve(error.code ?? "error"));
    socket.on("close", () => resolve("closed"));
    socket.resume();
  });
}

/** A flow that ignores its splice. */
function silentFlow(): Flow {
  const methods = ["attach", "announce", "end", "reset", "consume", "reportOverhead"];
  return { request: {}, ...Object.fromEntries(methods.map((name) => [name, () => {}])) } as unknown as Flow;
}

describe("a splice", () => {
  let world: SpliceWorld;
  const servers: net.Server[] = [];
  const sockets: net.Socket[] = [];

  /** Starts a server. Returns its port and a promise of its next connection. */
  const serve = async () => {
    const waiting: ((socket: net.Socket) => void)[] = [];
    const come: net.Socket[] = [];
    const server = net.createServer({ allowHalfOpen: true }, (socket) => {
      sockets.push(socket);
      const take = waiting.shift();
      if (take === undefined) come.push(socket);
      else take(socket);
    });
    servers.push(server);
    const port = await listen(server);
    const next = () => {
      const socket = come.shift();
      return socket === undefined
        ? new Promise<net.Socket>((resolve) => waiting.push(resolve))
        : Promise.resolve(socket);
    };
    return { port, next };
  };
  const connect = async (port: number) => {
    const socket = await world.connect(port);
    sockets.push(socket);
    return socket;
  };

  beforeEach(async () => {
    world = await createSpliceWorld();
  });
  afterEach(async () => {
    for (const socket of sockets.splice(0)) socket.on("error", () => {}).destroy();
    for (const server of servers.splice(0)) server.close();
    await world.close();
  });

  test("carries and counts 50 MB in both directions at once", async () => {
    const { port, next } = await serve();
    const client = await connect(port);
    const server = await next();
    expect(world.openLinks()).toBeLessThanOrEqual(2);
    const total = 50 * MEGABYTE;
    const [up, down, atServer, atClient] = await Promise.all([
      send(client, 1, total),
      send(server, 2, total),
      receive(server),
      receive(client),
    ]);
    expect(atServer).toEqual({ digest: up, bytes: total });
    expect(atClient).toEqual({ digest: down, bytes: total });
    await until(() => world.entry.finished.length + world.exit.finished.length === 2, "both splices end");
    // A large transfer gets more links.
    await until(() => world.openLinks() === 2, "both links are open");
    expect(world.entry).toMatchObject({ connected: 1, fromSocket: total, toSocket: total, finished: ["done"] });
    expect(world.exit).toMatchObject({ connected: 1, fromSocket: total, toSocket: total, finished: ["done"] });
  });

  test("passes on a half-close while the other direction continues", async () => {
    const { port, next } = await serve();
    const client = await connect(port);
    client.end("question");
    const server = await next();
    const [question] = await Promise.all([receive(server)]);
    expect(question.bytes).toBe(8);
    await sleep(100);
    server.write("answer ");
    await sleep(50);
    server.end("late");
    expect((await receive(client)).bytes).toBe(11);
    await until(() => world.exit.finished.length === 1, "the splice ends");
    expect(world.exit.finished).toEqual(["done"]);
  });

  test("passes on an end that arrives before the destination is connected", async () => {
    const { port, next } = await serve();
    const client = net.connect({ port: 1, host: "127.0.0.1" });
    client.on("error", () => {}).destroy();
    const early = await connect(port);
    early.end();
    const server = await next();
    expect((await receive(server)).bytes).toBe(0);
    server.end("bye");
    expect((await receive(early)).bytes).toBe(3);
  });

  test("passes on a reset from the client to the server", async () => {
    const { port, next } = await serve();
    const client = await connect(port);
    client.write("x");
    const server = await next();
    await once(server, "data");
    const end = endOf(server);
    client.resetAndDestroy();
    expect(await end).toBe("ECONNRESET");
    await until(() => world.entry.finished.length === 1, "the splice ends");
    expect(world.entry.finished).toEqual(["cancelled"]);
  });

  test("passes on a reset from the server to the client", async () => {
    const { port, next } = await serve();
    const client = await connect(port);
    client.write("x");
    const end = endOf(client);
    const server = await next();
    await once(server, "data");
    server.resetAndDestroy();
    expect(await end).toBe("ECONNRESET");
  });

  test("passes on a reset that arrives together with the last bytes as a reset", async () => {
    const { port, next } = await serve();
    const client = await connect(port);
    client.write("x");
    const server = await next();
    await once(server, "data");
    const pieces: Buffer[] = [];
    const end = endOf(client.on("data", (piece: Buffer) => pieces.push(piece)));
    // The write and the reset happen in one turn of the event loop, so the splice sees both at once.
    server.write("a part");
    server.resetAndDestroy();
    const first = await Promise.race([end, once(client, "end").then(() => "the end of the stream", String)]);
    expect([Buffer.concat(pieces).toString(), first]).toEqual(["a part", expect.stringContaining("ECONNRESET")]);
  });

  test("delivers the last bytes to a reader that returns after both directions have ended", async () => {
    const { port, next } = await serve();
    const client = await connect(port);
    const server = (await next()).pause();
    server.end();
    const sent = await send(client.resume(), 7, 200_000);
    await until(() => world.entry.finished.length === 1 && world.exit.toSocket === 200_000, "the kernel has all bytes");
    expect(await receive(server)).toEqual({ digest: sent, bytes: 200_000 });
    await until(() => world.exit.finished.length === 1, "the exit has closed its socket");
  });

  test("resets a client that keeps writing after the server has answered and gone", async () => {
    const { port, next } = await serve();
    const client = await connect(port);
    const server = await next();
    const answer = receive(client);
    server.end("busy, come back later");
    expect((await answer).bytes).toBe(21);
    server.resetAndDestroy();
    const end = endOf(client);
    const writing = setInterval(() => client.write("more"), 100);
    expect(await end).toMatch(/ECONNRESET|EPIPE/);
    clearInterval(writing);
    await until(() => world.entry.finished.length + world.exit.finished.length === 2, "both splices end");
  });

  test("resets the client if the destination refuses the connection", async () => {
    const client = await connect(await freePort());
    expect(await endOf(client)).toBe("ECONNRESET");
    await until(() => world.entry.finished.length === 1, "the splice ends");
    expect(world.entry.finished).toEqual(["connect_refused"]);
    expect(world.exit.finished).toEqual(["connect_refused"]);
  });

  test("slows down a sender whose reader is slow, and no other flow on the link", async () => {
    const { port, next } = await serve();
    const slowClient = await connect(port);
    const slowServer = await next();
    slowServer.pause();
    const total = 64 * MEGABYTE;
    const sending = send(slowClient, 3, total);
    await sleep(500);
    const heldBack = world.exit.toSocket;
    expect(heldBack).toBeLessThan(total / 2);
    expect(world.entry.fromSocket).toBeLessThan(total / 2);

    const quickClient = await connect(port);
    const quickServer = await next();
    const [sent, received] = await Promise.all([send(quickClient, 4, 10 * MEGABYTE), receive(quickServer)]);
    expect(received.digest).toBe(sent);

    const [slowSent, slowReceived] = await Promise.all([sending, receive(slowServer)]);
    expect(slowReceived).toEqual({ digest: slowSent, bytes: total });
  });

  test("delivers every byte once while all links are cut repeatedly", async () => {
    const { port, next } = await serve();
    const client = await connect(port);
    const server = await next();
    const total = 100 * MEGABYTE;
    let cuts = 0;
    const cutEvery20Megabytes = (bytes: number) => {
      if (cuts < 4 && bytes > (cuts + 1) * 20 * MEGABYTE && world.cutLinks() > 0) cuts += 1;
    };
    const [up, down, atServer, atClient] = await Promise.all([
      send(client, 5, total),
      send(server, 6, total),
      receive(server, cutEvery20Megabytes),
      receive(client),
    ]);
    expect(cuts).toBeGreaterThan(1);
    expect(atServer).toEqual({ digest: up, bytes: total });
    expect(atClient).toEqual({ digest: down, bytes: total });
    await until(() => world.entry.finished.length + world.exit.finished.length === 2, "both splices end");
    expect([...world.entry.finished, ...world.exit.finished]).toEqual(["done", "done"]);
  });

  test("resets both sides if the exit has lost the session", async () => {
    const { port, next } = await serve();
    const client = await connect(port);
    client.write("x");
    const server = await next();
    await once(server, "data");
    const ends = Promise.all([endOf(client), endOf(server)]);
    world.forgetSessions();
    expect(await ends).toEqual(["ECONNRESET", "ECONNRESET"]);
    expect(world.entry.finished).toEqual(["link_lost"]);
  });

  test.each(["up", "down"])("limits three flows together to 40 Mbit/s %s", async (direction) => {
    world.limits.entry.setRate(40e6);
    world.limits.exit.setRate(40e6);
    const { port, next } = await serve();
    const total = 5 * MEGABYTE;
    const flows = [];
    for (let at = 0; at < 3; at++) flows.push({ client: await connect(port), server: await next() });
    const startedAt = performance.now();
    const done = await Promise.all(
      flows.map(async ({ client, server }, seed) => {
        const [from, to] = direction === "up" ? [client, server] : [server, client];
        const [sent, received] = await Promise.all([send(from, seed, total), receive(to)]);
        return received.digest === sent;
      }),
    );
    const mbps = (3 * total * 8) / (performance.now() - startedAt) / 1000;
    expect(done).toEqual([true, true, true]);
    expect(mbps).toBeLessThan(42);
  });

  test("resets the connection of a flow that was reset, and frees its descriptor", async () => {
    const accepted = Promise.withResolvers<number>();
    const { port, listener } = listenBare(accepted.resolve);
    const client = net.connect(port, "127.0.0.1");
    sockets.push(client);
    const fd = await accepted.promise;
    listener.close();
    const descriptor = readlinkSync(`/proc/self/fd/${fd}`);
    const flow = silentFlow();
    const watcher = { connected: () => {}, fromSocket: () => {}, toSocket: () => {}, finished: () => {} };
    const handler = new Splice({ end: { type: "accepted", fd }, flow, limit: new Limiter(), watcher });
    const end = endOf(client);
    handler.reset("cancelled");
    expect(await end).toBe("ECONNRESET");
    const isOpen = () => existsSync(`/proc/self/fd/${fd}`) && readlinkSync(`/proc/self/fd/${fd}`) === descriptor;
    await until(() => !isOpen(), "the descriptor is closed");
  });

  test("delivers an answer that arrived before the reset, if a write meets that reset first", async () => {
    const accepted = Promise.withResolvers<number>();
    const { port, listener } = listenBare(accepted.resolve);
    const server = net.connect(port, "127.0.0.1");
    const fd = await accepted.promise;
    listener.close();
    server.write("early answer", () => server.resetAndDestroy());
    await once(server, "close");
    const seen: (string | boolean)[] = [];
    const flow = {
      ...silentFlow(),
      write: (bytes: Buffer) => seen.push(bytes.toString()) > 0,
      end: (isBroken: boolean) => seen.push(isBroken),
    } as unknown as Flow;
    const watcher = { connected: () => {}, fromSocket: () => {}, toSocket: () => {}, finished: () => {} };
    new Splice({ end: { type: "accepted", fd }, flow, limit: new Limiter(), watcher }).data(Buffer.alloc(MEGABYTE));
    await expect.poll(() => seen).toEqual(["early answer", true]);
  });

  test("delivers the urgent byte in line", async () => {
    const { port, next } = await serve();
    const client = await connect(port);
    const server = await next();
    const MSG_OOB = 1;
    const parts = [
      ["before ", 0],
      ["!", MSG_OOB],
      ["after", 0],
    ] as const;
    for (const [text, flags] of parts) libc().send(fdOf(client) ?? -1, Buffer.from(text), text.length, flags);
    let text = "";
    server.on("data", (chunk) => {
      text += chunk;
    });
    await until(() => text === "before !after", "the urgent byte and the data after it have arrived");
  });

  test("carries many short connections", async () => {
    const { port } = await serve();
    servers[0]?.on("connection", (socket) => socket.pipe(socket));
    for (let round = 0; round < 10; round++) {
      await Promise.all(
        Array.from({ length: 50 }, async (_, at) => {
          const client = await connect(port);
          client.end(`${round} ${at}`);
          expect((await receive(client)).bytes).toBe(`${round} ${at}`.length);
        }),
      );
    }
    await until(() => world.exit.finished.length === 500 && world.entry.finished.length === 500, "all splices end");
    expect(new Set([...world.exit.finished, ...world.entry.finished])).toEqual(new Set(["done"]));
    expect(world.mux()?.flowCount).toBe(0);
  });
});
