/** Downloads of incompressible bytes, with the quickstart's programs. The server also echoes UDP on port 9001. */
import { randomUUID } from "node:crypto";
import { fileURLToPath } from "node:url";
import { seededHash } from "../../../examples/quickstart/programs/stream.ts";
import type { World } from "../hosts/world.ts";

export { seededHash };

const PROGRAMS = fileURLToPath(new URL("../../../examples/quickstart/programs", import.meta.url));

/** Returns the source address that the server saw. Throws unless the client got exactly the server's bytes. */
export type Download = (address: string, bytes: number) => Promise<string>;

/** Starts the server on the host `server`. Downloads run on the host `client`. */
export async function serveDownloads(world: World<"client" | "server">): Promise<Download> {
  const server = world.start("server", process.execPath, `${PROGRAMS}/server.ts`);
  await server.waitFor(/"ready"/);
  return async (address, bytes) => {
    const seed = randomUUID();
    const argv = [process.execPath, `${PROGRAMS}/download.ts`, address, "9000", seed, String(bytes), "50"];
    const report = await world.inside("client", ...argv);
    if (JSON.parse(report).sha256 !== seededHash(seed, bytes)) throw new Error(`a download is damaged: ${report}`);
    return JSON.parse(await server.waitFor(new RegExp(`^.*"seed":"${seed}".*\n`, "m"))).remote_address;
  };
}
