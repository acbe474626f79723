import { once } from "node:events";
import net from "node:net";
import { parseSocketAddress } from "../../addresses/cidr.ts";
import type { Endpoint } from "../flows/frame.ts";
import { listenTransparent } from "../link/socket.ts";
import { prepareLanSocket } from "../splice/lan-socket.ts";
import { keepFirstPackets, type Opening, openingOf } from "./syn-packet.ts";

/** The listeners to which the kernel gives captured connections. */

/** Gets an accepted, paused connection. */
export type Take = (socket: net.Socket, opening: Opening) => void;

const BACKLOG = 4096;

/** Listens on the port of each address whose family the host has. `onFault` gets the reason why accepting has failed. */
export async function openCaptureServers(
  port: number,
  addresses: readonly string[],
  take: Take,
  onFault: (reason: string) => void,
): Promise<net.Server[]> {
  const servers: net.Server[] = [];
  for (const text of addresses) {
    const address = parseSocketAddress(text);
    const fd = address === undefined ? undefined : await listenUnlessMissing({ address, port });
    if (fd === undefined) continue;
    const server = net.createServer({ pauseOnConnect: true, allowHalfOpen: true }, (socket) => {
      // Ignore errors until a splice takes over the socket.
      socket.on("error", () => {});
      const opening = openingOf(socket);
      if (opening === undefined) socket.destroy();
      else take(socket, opening);
    });
    await once(server.listen({ fd, backlog: BACKLOG }), "listening");
    // Accepting fails if no descriptor is free. The connection waits in the backlog until other flows end.
    servers.push(server.on("error", (error) => onFault(`accepting failed: ${error.message}`)));
  }
  return servers;
}

async function listenUnlessMissing(endpoint: Endpoint): Promise<number | undefined> {
  try {
    return await listenTransparent(endpoint, BACKLOG, (fd) => {
      prepareLanSocket(fd);
      keepFirstPackets(fd);
    });
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EAFNOSUPPORT" || code === "EADDRNOTAVAIL") return undefined;
    throw error;
  }
}
