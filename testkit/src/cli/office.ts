import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient } from "@arctic/client";
import { createBatch } from "@arctic/client/internal";
import type { LicenseTerms } from "@arctic/core";
import type { AgentConfig } from "../../../packages/agent/src/index.ts";
import { withCluster } from "../../../packages/cli/src/config/config.ts";
import { readConfig, writeConfig } from "../../../packages/cli/src/config/config-file.ts";
import { clusterFrom } from "../../../packages/cli/src/session/bootstrap.ts";
import { credentialsOf, trustOfCluster } from "../../../packages/cli/src/session/clients.ts";
import { worksAtBranch } from "../agents/layout.ts";
import { startLoopbackCluster, untilInStep } from "../agents/loopback-cluster.ts";
import { reportWith, type ScriptedDataplane, startScriptedDataplane } from "../doubles/scripted-dataplane.ts";
import { personWith } from "./arctic.ts";

/**
 * Starts agents in this process, with simulated users who type command lines. `peer-0` is the gateway of the network
 * `hq`.
 * @param gateways the number of peers whose data plane serves devices, or their LAN addresses if they are not all in `hq`
 */
export async function startOffice(
  size: number,
  gateways: number | readonly string[] = 1,
  settings: Partial<AgentConfig> = {},
) {
  const home = mkdtempSync(join(tmpdir(), "arctic-office-"));
  const at = (name: string) => join(home, name);
  const startGateway = (socket: string, address: string) => {
    const dataplane = startScriptedDataplane(at(socket), reportWith([address]));
    dataplane.devicePort = 51_830;
    return dataplane;
  };
  const addresses =
    typeof gateways === "number" ? Array.from({ length: gateways }, (_, index) => `10.1.0.${index + 1}/24`) : gateways;
  const dataplanes = addresses.map((address, index) => startGateway(`${index}.sock`, address));
  const cluster = await startLoopbackCluster(size, undefined, (index) => ({
    dataplaneSocket: at(`${index}.sock`),
    signInPort: 0,
    signInHost: "127.0.0.1",
    ...settings,
  }));
  const { agent, made, client } = cluster.at(0);
  const first = clusterFrom(made, "peer-0", agent.address());
  const branch = cluster.at(size - 1);
  const { peers } = clusterFrom(branch.made, `peer-${size - 1}`, branch.agent.address());
  const known =
    worksAtBranch() && size > 1
      ? { ...first, default_peer: branch.made.peer_id, peers: [...peers, ...first.peers] }
      : first;
  writeConfig(at("founder.yaml"), withCluster(readConfig(at("founder.yaml")), known, "make_current"));
  await client.putNetwork("hq", { cidr: "10.1.0.0/24", peer_ids: [made.peer_id] });

  /** A test's client asks headquarters, so it must not overtake the gossip from or to a command at the branch. */
  const inStep = async <T>(command: () => Promise<T>): Promise<T> => {
    if (known === first) return command();
    await untilInStep(client, branch.client);
    const result = await command();
    await untilInStep(client, branch.client);
    return result;
  };
  const person = (name: string) => {
    const { arctic, ok, json } = personWith(() => ({ HOME: home, ARCTIC_CONFIG: at(`${name}.yaml`) }));
    return {
      run: (line: string) => inStep(() => arctic(...line.split(" "))),
      ok: (line: string) => inStep(() => ok(...line.split(" "))),
      json: (line: string) => inStep(() => json(...line.split(" "))),
    };
  };
  const founder = person("founder");
  const colleague = async (name: string, rights = "--role admin", inviter = founder) => {
    const { ticket } = await inviter.json(`credentials invite --name ${name} ${rights}`);
    await person(name).ok(`login ${ticket}${known === first ? "" : ` --url https://${branch.agent.address()}`}`);
    return person(name);
  };
  const cleanups: (() => unknown)[] = [];
  /**
   * Starts a younger cluster of gateways in 10.2.0.0/24, and makes it the founder's current cluster.
   * @param terms those of its own license. By default both clusters have the same license.
   */
  const secondCluster = async (name: string, hosts: number, terms?: Partial<LicenseTerms>) => {
    const { authority } = cluster;
    const origin = { authority, license: terms ? authority.issue(terms) : cluster.license, prefix: name };
    const own = Array.from({ length: hosts }, (_, index) =>
      startGateway(`${name}${index}.sock`, `10.2.0.${index + 1}/24`),
    );
    const second = await startLoopbackCluster(
      hosts,
      undefined,
      (index) => ({ dataplaneSocket: at(`${name}${index}.sock`) }),
      origin,
    );
    cleanups.push(second.remove, ...own.map((dataplane) => () => dataplane.close()));
    const entry = { ...clusterFrom(second.at(0).made, `${name}-0`, second.at(0).agent.address()), name };
    writeConfig(at("founder.yaml"), withCluster(readConfig(at("founder.yaml")), entry, "make_current"));
    return { ...second, dataplanes: own };
  };
  /** Returns a client of the founder whose changes count as those of this command. */
  const clientFor = (command: string) => {
    const options = { endpoints: [agent.address()], auth: credentialsOf(known), trust: trustOfCluster(known) };
    const opened = createClient({ ...options, batch: createBatch(command) });
    cleanups.push(opened.close);
    return opened;
  };
  const remove = async () => {
    for (const cleanup of cleanups) await cleanup();
    await cluster.remove();
    for (const dataplane of dataplanes) dataplane.close();
    rmSync(home, { recursive: true, force: true });
  };
  return {
    cluster,
    agent,
    client,
    dataplane: dataplanes[0] as ScriptedDataplane,
    dataplanes,
    founder,
    colleague,
    secondCluster,
    clientFor,
    at,
    remove,
  };
}

export type Office = Awaited<ReturnType<typeof startOffice>>;
