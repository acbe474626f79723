/** The last step of some histories: an operator at any site merges the cluster into an older one. */
import { isEnded } from "@arctic/controlplane";
import type { Random } from "@arctic/testkit/base/random.ts";
import type { KnownCluster } from "../../packages/cli/src/config/config.ts";
import { readConfig, writeConfig } from "../../packages/cli/src/config/config-file.ts";
import { knownPeerFrom } from "../../packages/cli/src/session/update-config.ts";
import { type Cluster, LICENSE_KEY, MERGER } from "./cluster.ts";
import { Violation } from "./judge.ts";
import { carryOut } from "./procedure.ts";
import type { Site } from "./site.ts";
import type { Steps } from "./steps.ts";

/** Call it while all sites are connected. */
export async function merge(cluster: Cluster, steps: Steps, random: Random): Promise<void> {
  const { older, sites } = cluster;
  const seat = random.pick(sites) as Site;
  const operator = cluster.copyConfig(MERGER, "merger");
  await seatAt(cluster.configOf(operator), seat);
  await older.start();
  const { cluster_id } = await older.client.getIdentity();
  const line = `cluster merge ${cluster_id} --license-key ${LICENSE_KEY}`;
  await carryOut(cluster, steps, random, `${MERGER} at ${seat.name}: arctic ${line}`, async (cutAt) => {
    const result = await cluster.runLocally(operator, seat, `${line} --timeout 90`, cutAt);
    // A finished merge has removed the younger cluster from the configuration, and the command says so.
    return result.stderr.includes("is the current cluster") ? { stdout: "", stderr: "" } : result;
  });
  const members = (await older.client.allPeers()).filter((peer) => !isEnded(peer)).map(({ id }) => id);
  const stranded = sites.find(({ peerId }) => !members.includes(peerId));
  if (stranded !== undefined) throw new Violation("a merge strands a site", stranded.name);
}

/** Lets the configuration call the seat's agent first, at the address that only its own site reaches. */
async function seatAt(path: string, seat: Site): Promise<void> {
  const config = readConfig(path);
  const { cluster_id } = await seat.client.getIdentity();
  const members = (await seat.client.allPeers()).filter((peer) => !isEnded(peer)).flatMap(knownPeerFrom);
  const local = seat.localUrl.replace("https://", "");
  const peers = members.map((peer) => (peer.peer_id === seat.peerId ? { ...peer, endpoints: [local] } : peer));
  const younger = { ...(config.clusters[cluster_id] as KnownCluster), peers, default_peer: seat.peerId };
  writeConfig(path, { ...config, clusters: { ...config.clusters, [cluster_id]: younger } });
}
