/** Runs player.py in one copy of the sites. */
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import type { Child } from "@arctic/testkit/hosts/world.ts";
import type { Gateway, Sites } from "@arctic/testkit/sites/sites.ts";
import type { Snapshot } from "./observations.ts";
import type { Path } from "./paths.ts";
import { burstsOf, type Sequence } from "./sequence.ts";

/**
 * The client and the server answer at all these addresses. Each play gets a new pair, so that nothing that a gateway
 * remembers about a client or a server affects another play, and no client exceeds its share.
 */
export const NETWORKS: Readonly<Record<Gateway, string>> = { entry: "10.72.0.0/14", exit: "10.76.0.0/14" };
const HOSTS_PER_BLOCK = 250;

const PLAYER = fileURLToPath(new URL("./programs/player.py", import.meta.url));

export class Player {
  readonly #path: Path;
  readonly #child: Child;
  readonly #resolveById = new Map<number, (snapshots: Snapshot[] | undefined) => void>();
  #nextId = 0;
  #hasEnded = false;

  constructor(sites: Sites, path: Path) {
    this.#path = path;
    this.#child = sites.start(
      "client0",
      "/usr/bin/python3",
      "-SB",
      PLAYER,
      sites.name("client0"),
      sites.name("server0"),
    );
    const { stdin, stdout } = this.#child.process;
    // A request may race with the end of the player.
    stdin?.on("error", () => {});
    if (stdout === null) throw new Error("the player has no output");
    // The child would otherwise keep every reply.
    stdout.removeAllListeners("data");
    createInterface({ input: stdout }).on("line", (line) => {
      const { id, snapshots } = JSON.parse(line);
      this.#resolveById.get(id)?.(snapshots);
      this.#resolveById.delete(id);
    });
    void this.#child.ended.then(() => {
      this.#hasEnded = true;
      for (const resolve of this.#resolveById.values()) resolve(undefined);
    });
  }

  /** Throws if the player ends. */
  play(sequence: Sequence): Promise<Snapshot[]> {
    const { hugeBytes, quietS, patienceS } = this.#path;
    return this.#request({
      bursts: burstsOf(sequence),
      bytes_by_call: { "write-tiny": 10, "write-medium": 20_000, "write-large": 400_000, "write-huge": hugeBytes },
      quiet_s: quietS,
      patience_s: patienceS,
    });
  }

  /** Starts the path's other flows. They run until the player ends. */
  async startBulkFlows(): Promise<void> {
    await Promise.all(Array.from({ length: this.#path.bulkFlows }, () => this.#request({})));
  }

  async #request(fields: object): Promise<Snapshot[]> {
    const id = this.#nextId++;
    const request = { id, client: addressIn(NETWORKS.entry, id), server: addressIn(NETWORKS.exit, id), ...fields };
    const snapshots = await new Promise<Snapshot[] | undefined>((resolve) => {
      if (this.#hasEnded) resolve(undefined);
      this.#resolveById.set(id, resolve);
      this.#child.process.stdin?.write(`${JSON.stringify(request)}\n`);
    });
    if (snapshots === undefined) throw new Error(`player.py has ended:\n${this.#child.output()}`);
    return snapshots;
  }
}

/** The addresses repeat after 256,000 plays. */
function addressIn(network: string, id: number): string {
  const block = Math.floor(id / HOSTS_PER_BLOCK) % 1024;
  return [10, Number(network.split(".")[1]) + (block >> 8), block & 255, 1 + (id % HOSTS_PER_BLOCK)].join(".");
}
