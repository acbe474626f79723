import { ADDRESSES } from "@arctic/testkit/hosts/backbone.ts";
import { type RunningCluster, startPing } from "./running-cluster.ts";

/** A TCP flow and a stream of pings that must survive all kills. */
export interface WatchedFlows {
  /** The interruptions since the last call. */
  interruptions(): string[];
  /** Stops the flow and the pings, and returns all losses. */
  end(): Promise<string[]>;
}

/** Reads slowly until it is stopped. Prints the number of bytes, and the reason if the flow ends. */
const SLOW_READER = `
const socket = require("node:net").connect({ host: "${ADDRESSES.server}", port: 9000 });
let read = 0;
socket.on("connect", () => socket.write(JSON.stringify({ seed: "chaos", bytes: 1e12 }) + "\\n"));
socket.on("data", (piece) => { read += piece.length; socket.pause(); setTimeout(() => socket.resume(), 20); });
for (const event of ["end", "error"]) socket.on(event, (error) => console.log("ended " + (error?.message ?? event)));
setInterval(() => console.log("read " + read), 200);
`;

export async function watchFlows(cluster: RunningCluster): Promise<WatchedFlows> {
  const reader = cluster.world.start("client", process.execPath, "-e", SLOW_READER);
  const endPing = await startPing(cluster);
  let lastRead = 0;
  const interruptions = (): string[] => {
    const [, read = "0"] = [...reader.output().matchAll(/^read (\d+)$/gm)].at(-1) ?? [];
    const [, why] = /^ended (.*)$/m.exec(reader.output()) ?? [];
    const found =
      why === undefined && Number(read) > lastRead ? [] : [`the TCP flow has stalled: ${why ?? "no error"}`];
    lastRead = Number(read);
    return found;
  };
  return {
    interruptions,
    end: async () => {
      await reader.end("SIGKILL");
      return endPing().then(
        (lost) => (lost === 0 ? [] : [`${lost} echoes were lost`]),
        (error: Error) => [error.message],
      );
    },
  };
}
