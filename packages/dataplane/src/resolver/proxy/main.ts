/** The process of the DNS proxy. It listens at one loopback address for each group of clients, and reloads on SIGHUP. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { parseArgs } from "node:util";
import { readFrames, writeFrame } from "./exchange.ts";
import { type Clients, DnsProxy, type ProxyTable } from "./proxy.ts";

const text = { type: "string" } as const;
const { values } = parseArgs({
  // `build` only tells the data plane which code this process runs.
  options: { build: text, user: text, port: text, unrestricted: text, restricted: text, table: text },
});
const readTable = (): ProxyTable => JSON.parse(readFileSync(values.table as string, "utf8"));

try {
  // The user may have no access to Node or to this file, so the process starts as root.
  if (values.user !== undefined) {
    process.setgroups?.([]);
    process.setgid?.(Number(values.user));
    process.setuid?.(Number(values.user));
  }
  const proxy = new DnsProxy(readTable());
  process.on("SIGHUP", () => proxy.load(readTable()));
  await Promise.all([listen(proxy, "unrestricted"), listen(proxy, "restricted")]);
  console.error(`dns-proxy[${process.pid}]: started`);
} catch (error) {
  console.error((error as Error).message);
  process.exit(1);
}

async function listen(proxy: DnsProxy, clients: Clients): Promise<void> {
  // dnsmasq repeats or fails a query whose reply is lost.
  const ignore = (): void => {};
  const udp = createSocket("udp4", async (packet, { port, address }) => {
    const reply = await proxy.answer(clients, "udp", packet);
    if (reply !== undefined) udp.send(reply, port, address, ignore);
  });
  const tcp = createServer((socket) =>
    readFrames(socket.on("error", ignore), async (packet) => {
      const reply = await proxy.answer(clients, "tcp", packet);
      if (reply === undefined) socket.destroy();
      else writeFrame(socket, reply);
    }),
  );
  udp.bind(Number(values.port), values[clients]);
  tcp.listen(Number(values.port), values[clients]);
  await Promise.all([once(udp, "listening"), once(tcp, "listening")]);
}
