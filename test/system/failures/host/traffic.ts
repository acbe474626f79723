/** Runs traffic.py on the server, the client and the devices of one copy of the sites. */
import { fileURLToPath } from "node:url";
import type { Child } from "../../../../packages/dataplane/test/system/support/world.ts";
import type { Observation } from "../judge.ts";
import type { Sites } from "../sites.ts";
import { MACHINES, type Path, PORT, RULE_PORTS, subnetsAt } from "./layout.ts";

export interface Traffic {
  /** Opens the flows that are missing or have failed, and waits until all flows work. */
  open(): Promise<void>;
  /**
   * Reports when each flow works again, in seconds since this call.
   * @param rulePort a port that the client also connects to.
   */
  check(limitS: number, rulePort: number): Promise<Observation[]>;
}

const PYTHON = ["/usr/bin/python3", "-S", fileURLToPath(new URL("./traffic.py", import.meta.url))];
/** How long a program may take beyond the limit of its command. */
const PATIENCE_MS = 100_000;

export async function startTraffic(sites: Sites, paths: readonly Path[]): Promise<Traffic> {
  const addresses = subnetsAt("exit").map((subnet) => `${subnet}.10`);
  const server = sites.start(MACHINES.exit, ...PYTHON, "server", `${PORT}`, `${PORT + RULE_PORTS}`, ...addresses);
  const clients = [...Map.groupBy(paths, ({ from }) => from)].map(([place, own]) => ({
    place,
    child: sites.start(place, ...PYTHON, "client", `${PORT}`, JSON.stringify(own)),
  }));
  await Promise.all([server, ...clients.map(({ child }) => child)].map((child) => child.waitFor(/^done start$/m)));
  let lastId = 0;
  /** Returns the lines that the command has printed. */
  const run = async (child: Child, command: string, limitS = 0, ...numbers: number[]): Promise<string[]> => {
    const id = ++lastId;
    const start = child.output().length;
    child.process.stdin?.write(`${[command, id, limitS, ...numbers].join(" ")}\n`);
    await child.waitFor(new RegExp(`^done ${id}$`, "m"), limitS * 1000 + PATIENCE_MS);
    return child.output().slice(start).split("\n");
  };
  return {
    open: async () => void (await Promise.all(clients.map(({ child }) => run(child, "open")))),
    check: async (limitS, rulePort) => {
      const outputs = await Promise.all(
        clients.map(({ place, child }) => run(child, "check", limitS, ...(place === MACHINES.entry ? [rulePort] : []))),
      );
      return outputs.flat().flatMap((line): Observation[] => (line.startsWith("{") ? [JSON.parse(line)] : []));
    },
  };
}
