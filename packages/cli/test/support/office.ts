import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startCluster } from "../../../agent/test/helpers/cluster.ts";
import {
  reportWith,
  type ScriptedDataplane,
  startScriptedDataplane,
} from "../../../agent/test/helpers/doubles/scripted-dataplane.ts";
import { withCluster } from "../../src/config/config.ts";
import { readConfig, writeConfig } from "../../src/config/config-file.ts";
import { clusterFrom } from "../../src/session/bootstrap.ts";
import { personWith } from "./arctic.ts";

/**
 * Starts agents in this process, with simulated users who type command lines. `peer-0` is the gateway of the network
 * `hq`.
 * @param gateways the number of peers whose data plane serves devices
 */
export async function startOffice(size: number, gateways = 1) {
  const home = mkdtempSync(join(tmpdir(), "arctic-office-"));
  const at = (name: string) => join(home, name);
  const dataplanes = Array.from({ length: gateways }, (_, index) => {
    const dataplane = startScriptedDataplane(at(`${index}.sock`), reportWith([`10.1.0.${index + 1}/24`]));
    dataplane.devicePort = 51_830;
    dataplane.deviceReport = { can_share: true };
    return dataplane;
  });
  const cluster = await startCluster(size, undefined, (index) => ({ dataplaneSocket: at(`${index}.sock`) }));
  const { agent, made, client } = cluster.at(0);
  const known = clusterFrom(made, "peer-0", agent.address());
  writeConfig(at("founder.yaml"), withCluster(readConfig(at("founder.yaml")), known, "make_current"));
  await client.putNetwork("hq", { cidr: "10.1.0.0/24", peer_ids: [made.peer_id] });

  const person = (name: string) => {
    const { arctic, ok, json } = personWith(() => ({ HOME: home, ARCTIC_CONFIG: at(`${name}.yaml`) }));
    return {
      run: (line: string) => arctic(...line.split(" ")),
      ok: (line: string) => ok(...line.split(" ")),
      json: (line: string) => json(...line.split(" ")),
    };
  };
  const founder = person("founder");
  const colleague = async (name: string, rights = "--role admin", inviter = founder) => {
    const { ticket } = await inviter.json(`credentials invite --name ${name} ${rights}`);
    await person(name).ok(`login ${ticket}`);
    return person(name);
  };
  const remove = async () => {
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
    at,
    remove,
  };
}

export type Office = Awaited<ReturnType<typeof startOffice>>;
