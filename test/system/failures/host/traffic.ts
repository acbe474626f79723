/** Runs traffic.py on the server, the client and the devices of one copy of the sites. */
import { fileURLToPath } from "node:url";
import type { Child } from "@arctic/testkit/hosts/world.ts";
import type { Sites } from "@arctic/testkit/sites/sites.ts";
import type { Observation } from "../judge.ts";
import { MACHINES, type Path, PORT, RULE_PORTS, subnetsAt } from "./layout.ts";

export interface Traffic {
  /** Opens the flows that are missing or have failed, and waits until all flows work. */
  open(): Promise<void>;
  /** Ends the masqueraded flows that cannot continue from another address. The next check leaves them out. */
  endMasqueraded(): Promise<void>;
  /** Reports when each flow works again, in seconds since this call. */
  check(limitS: number): Promise<Observation[]>;
  /** Reports when the client can connect to this port of the server, in seconds since this call. */
  reach(limitS: number, port: number): Promise<Observation[]>;
}

const PYTHON = ["/usr/bin/python3", "-S", fileURLToPath(new URL("./traffic.py", import.meta.url))];
/** How long a program may take beyond the limit of its command. */
const PATIENCE_MS = 100_000;

export async function startTraffic(sites: Sites, paths: readonly Path[]): Promise<Traffic> {
  const addresses = subnetsAt("exit").map((subnet) => `${subnet}.10`);
  const server = sites.start(MACHINES.exit, ...PYTHON, "server", `${PORT}`, `${PORT + RULE_PORTS}`, ...addresses);
  const clients = new Map(
    [...Map.groupBy(paths, ({ from }) => from)].map(([place, own]) => [
      place,
      sites.start(place, ...PYTHON, "client", `${PORT}`, JSON.stringify(own)),
    ]),
  );
  await Promise.all([server, ...clients.values()].map((child) => child.waitFor(/^done start$/m)));
  let lastId = 0;
  const run = async (children: readonly Child[], command: string, limitS = 0): Promise<Observation[]> => {
    const id = ++lastId;
    const answers = children.map(async (child): Promise<Observation[]> => {
      child.process.stdin?.write(`${id} ${command}\n`);
      return JSON.parse(await child.waitFor(new RegExp(`(?<=^done ${id} ).*\\n`, "m"), limitS * 1000 + PATIENCE_MS));
    });
    return (await Promise.all(answers)).flat();
  };
  const all = [...clients.values()];
  const inLan = all.filter((child) => child === clients.get(MACHINES.entry));
  return {
    open: async () => void (await run(all, "open")),
    endMasqueraded: async () => void (await run(inLan, "end_masqueraded")),
    check: (limitS) => run(all, `check ${limitS}`, limitS),
    reach: (limitS, port) => run(inLan, `reach ${limitS} ${port}`, limitS),
  };
}
