import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Arctic, arcticIn, type HostSpec, hostDirectory } from "./cluster.ts";
import { addresses, hosts } from "./host/world.ts";
import { checkout, type Run } from "./run.ts";
import { waitUntilConverged } from "./state.ts";
import type { Checks } from "./view/result.ts";

/** Connects the sites with the commands of the project's README: init, join, networks and a rule. */

const accessCommands = [
  "networks add 10.71.1.0/24 --peer alpha --name client-lan --group clients",
  "networks add fd71:1::/64 --peer alpha --name client-lan6 --group clients",
  "networks add 10.71.3.0/24 --peer gamma --name server-lan --group servers",
  "networks add fd71:3::/64 --peer gamma --name server-lan6 --group servers",
  "access allow --name apps --from clients --to servers --ports tcp/9000,udp/9001,icmp",
];

const agentLogs = hosts.map((host) => `${host}-agent`);

/** The agents must be running. The first host creates the cluster, and `arctic` then acts as its operator. */
export async function connectSites(run: Run, checks: Checks, specs: readonly HostSpec[], arctic: Arctic) {
  const [first, ...others] = specs;
  if (first === undefined) throw new Error("a cluster needs a host");
  const licenseKey = join(run.directory, "license.key");
  let ticket: string | undefined;
  await checks.need(`${first.name} # arctic init --name ${first.name}`, agentLogs, async () => {
    ticket = ticketIn(await asRootOn(run, first, "init", "--license-key", licenseKey));
    return "a cluster, its license, and a ticket for the next host";
  });
  for (const spec of others) {
    await checks.need(`${spec.name} # arctic join arctic1:… --name ${spec.name}`, agentLogs, async () => {
      const said = await asRootOn(run, spec, "join", ticket ?? ticketIn(await arctic.text("peers", "invite")));
      ticket = undefined;
      return said.trim();
    });
  }
  for (const command of accessCommands) {
    await checks.need(`${first.name} # arctic ${command}`, agentLogs, async () => {
      await arctic.text(...command.split(" "));
      return undefined;
    });
  }
  await checks.need(`${first.name} # arctic compose apply -f examples/quickstart/cluster.yaml`, agentLogs, async () => {
    const said = await arctic.text("compose", "apply", "-f", writeComposeFile(run, specs), "--yes");
    if (!said.includes("Done: 1 step.")) throw new Error(`the file must differ only by its service:\n${said}`);
    return "adds the service own-address";
  });
  await checks.need("all three have the same state", agentLogs, async () => {
    await waitUntilConverged(arctic, hosts, 120_000);
    return "converged";
  });
}

/**
 * Runs `init` or `join` on a host. Flags point the CLI at the host's agent, whose files are not in the locations that
 * a package uses.
 */
function asRootOn(run: Run, { name, namespace, address }: HostSpec, ...args: string[]): Promise<string> {
  const url = `https://127.0.0.1${address.slice(address.lastIndexOf(":"))}`;
  const token = join(hostDirectory(run, name), "agent/recovery.token");
  return arcticIn(run, namespace).text(...args, "--name", name, "--url", url, "--recovery-token-file", token);
}

function ticketIn(output: string): string {
  const [ticket] = /arctic1:\S+/.exec(output) ?? [];
  if (ticket === undefined) throw new Error(`the CLI printed no ticket: ${output}`);
  return ticket;
}

/** Writes cluster.yaml with the addresses of these agents. Returns its path. */
function writeComposeFile(run: Run, specs: readonly HostSpec[]): string {
  let text = readFileSync(join(checkout, "examples/quickstart/cluster.yaml"), "utf8");
  for (const [at, host] of hosts.entries()) text = text.replaceAll(`${addresses[host]}:8080`, specs[at]?.address ?? "");
  const path = join(run.directory, "cluster.yaml");
  writeFileSync(path, text);
  return path;
}
