/** One client and its server, with their applications and the applications' observations. */
import { fileURLToPath } from "node:url";
import type { Child } from "@arctic/testkit/hosts/world.ts";
import { addressOf, type Machine, type Sites } from "@arctic/testkit/sites/sites.ts";
import type { Observation } from "./judge.ts";

/** A line of output from endpoint.py. Its time comes from CLOCK_MONOTONIC, which all namespaces share. */
interface Report extends Omit<Observation, "seconds"> {
  readonly at_s: number;
}

const ENDPOINT = fileURLToPath(new URL("./endpoint.py", import.meta.url));
const nowS = (): number => Number(process.hrtime.bigint()) / 1e9;

export class Pair {
  readonly sites: Sites;
  readonly client: Machine;
  readonly server: Machine;
  readonly #endpoints: Child[] = [];
  readonly #endpointByMachine = new Map<Machine, Child>();
  readonly #programReports: Report[] = [];
  #failedAtS = 0;

  constructor(sites: Sites, number: number) {
    this.sites = sites;
    this.client = `client${number}`;
    this.server = `server${number}`;
  }

  async startEndpoint(machine: Machine): Promise<void> {
    const role = machine === this.client ? ["client", addressOf(this.server)] : ["server"];
    const endpoint = this.sites.start(machine, "/usr/bin/python3", "-S", ENDPOINT, ...role);
    // A command may race with the end of a killed endpoint.
    endpoint.process.stdin?.on("error", () => {});
    this.#endpoints.push(endpoint);
    this.#endpointByMachine.set(machine, endpoint);
    await endpoint.waitFor(/^done start$/m);
  }

  /** Sends a command to the endpoints. */
  send(command: string): void {
    for (const endpoint of this.#endpointByMachine.values()) endpoint.process.stdin?.write(`${command}\n`);
  }

  /** Waits until the client has completed a command. Throws if the client exits first. */
  async untilDone(command: string): Promise<void> {
    await this.#endpointByMachine.get(this.client)?.waitFor(new RegExp(`^done ${command}$`, "m"));
  }

  /** Sends a command, and waits until the client has completed it. */
  async command(command: string): Promise<void> {
    this.send(command);
    await this.untilDone(command);
  }

  /** Starts the clock of the observations. */
  markFailure(): void {
    this.#failedAtS = nowS();
  }

  secondsSinceFailure(): number {
    return nowS() - this.#failedAtS;
  }

  /** Records that a real program has reacted to the failure. */
  recordReaction(state: string): void {
    this.#programReports.push({ state, observer: "program", outcome: "reacts", at_s: nowS() });
  }

  /** Throws if an endpoint has printed anything unexpected, such as a traceback. */
  observations(): Observation[] {
    const lines = this.#endpoints.flatMap((endpoint) => endpoint.output().split("\n").slice(0, -1));
    const unexpected = lines.filter((line) => !/^(\{|done )/.test(line));
    if (unexpected.length > 0) throw new Error(`endpoint.py failed:\n${unexpected.join("\n")}`);
    const reports = lines.filter((line) => line.startsWith("{")).map((line): Report => JSON.parse(line));
    return [...reports, ...this.#programReports].map(({ at_s, ...report }) => ({
      ...report,
      seconds: Math.max(0, at_s - this.#failedAtS),
    }));
  }
}
