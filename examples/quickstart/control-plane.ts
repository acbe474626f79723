import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { type Arctic, arcticIn, type HostSpec, startAgent, waitUntilAlive } from "./cluster.ts";
import { connectSites } from "./connect.ts";
import { hosts } from "./host/world.ts";
import type { Run } from "./run.ts";
import { servicesAt } from "./state.ts";
import { Checks, Stopped } from "./view/result.ts";

const agentLogs = hosts.map((host) => `${host}-agent`);

/** Runs the quickstart without traffic: the same cluster with three agents on loopback, but without data planes. */
export async function runControlPlane(run: Run): Promise<{ checks: Checks; arctic: Arctic | undefined }> {
  const checks = new Checks(run.screen, run.signal);
  const arctic = arcticIn(run, undefined);
  try {
    const specs = await freeAddresses();
    await checks.need("three agents on loopback", agentLogs, async () => {
      const agents = specs.map((spec) => ({ spec, agent: startAgent(run, spec) }));
      await Promise.all(agents.map(({ spec, agent }) => waitUntilAlive(run, spec, agent)));
      return specs.map(({ name, address }) => `${name} ${address}`).join(", ");
    });
    await connectSites(run, checks, specs, arctic);
    await checks.make("every agent knows the service and says why it is inactive", agentLogs, async () => {
      for (const host of hosts) expectReasons(host, await servicesAt(arctic, host));
      return { detail: "no data plane here" };
    });
  } catch (error) {
    if (!(error instanceof Stopped)) throw error;
  }
  return { checks, arctic };
}

function expectReasons(host: string, services: Awaited<ReturnType<typeof servicesAt>>): void {
  if (services.length !== 1) throw new Error(`${host} knows ${services.length} services instead of one`);
  for (const { name, state, local_role, reason } of services) {
    if (local_role !== "none" && (state === "active" || !reason))
      throw new Error(`${host} says that ${name} is ${state}, without a reason`);
  }
}

async function freeAddresses(): Promise<HostSpec[]> {
  const servers = hosts.map(() => createServer().listen(0, "127.0.0.1"));
  await Promise.all(servers.map((server) => once(server, "listening")));
  const ports = servers.map((server) => (server.address() as AddressInfo).port);
  await Promise.all(servers.map((server) => once(server.close(), "close")));
  return hosts.map((name, at) => ({ name, address: `127.0.0.1:${ports[at]}` }));
}
