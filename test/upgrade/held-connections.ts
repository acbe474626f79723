import { fileURLToPath } from "node:url";
import type { Child, World } from "@arctic/testkit/hosts/world.ts";
import { PORTS } from "./lans.ts";

const FLOWS = fileURLToPath(new URL("../chaos/steady-flows.ts", import.meta.url));
const LAST_BYTES_MS = 120_000;

/** Long-lived TCP connections that send continuously, and check each byte that the server echoes. */
export class HeldConnections {
  readonly #holders: { readonly name: string; readonly count: number; readonly child: Child }[] = [];
  readonly #world: World<string>;

  constructor(world: World<string>) {
    this.#world = world;
  }

  /** Starts the server for such connections. */
  async serve(host: string): Promise<void> {
    await this.#world.start(host, process.execPath, FLOWS, "serve", `${PORTS.steady}`).waitFor(/listening/);
  }

  async open(name: string, host: string, server: string, count: number): Promise<void> {
    const child = this.#world.start(host, process.execPath, FLOWS, "hold", server, `${PORTS.steady}`, `${count}`);
    this.#holders.push({ name, count, child });
    await child.waitFor(/holding/);
  }

  /** Throws an error that names the connections that have ended, if there are any. */
  expectOpen(): void {
    const ended = this.#holders.filter(({ child }) => child.output().includes("a connection has ended"));
    if (ended.length > 0) throw new Error(ended.map(({ name }) => `a connection has ended: ${name}`).join("\n"));
  }

  /** Ends all connections. Throws if any connection has lost or changed a byte. */
  async expectWhole(): Promise<string> {
    const faults = await Promise.all(
      this.#holders.map(async ({ name, child }) => {
        child.process.stdin?.write("\n");
        const totals = await child.waitFor(/totals .*\n/, LAST_BYTES_MS);
        return /[1-9]/.test(totals) ? `${name}: ${totals}` : "";
      }),
    );
    if (faults.join("") !== "") throw new Error(faults.join(""));
    return `${this.#holders.reduce((sum, { count }) => sum + count, 0)} connections`;
  }
}
