/** Builds one copy of the sites, and starts its player. */
import { poll } from "@arctic/testkit/base/poll.ts";
import { arcticGateways, plainRouters } from "@arctic/testkit/sites/gateways.ts";
import { addressOf, emulateUplink, GATEWAYS, type Sites, shell, wireUp } from "@arctic/testkit/sites/sites.ts";
import type { Path } from "./paths.ts";
import { NETWORKS, Player } from "./player.ts";
import { parseSequence } from "./sequence.ts";

/** What joins the sites: Arctic with its defaults, Arctic with a `--no-proxy` rule, or plain routers. */
export const JOINS = ["proxy", "tunnel", "routers"] as const;
export type Join = (typeof JOINS)[number];

const MACHINES = { entry: "client0", exit: "server0" } as const;
const GREETING = parseSequence("client connect write-tiny; server write-tiny");

/** @param checkout a built checkout to run instead of this checkout. */
export async function startPlayer(sites: Sites, path: Path, join: Join, checkout?: string): Promise<Player> {
  await wireUp(sites, 1);
  if (path.line !== undefined) await emulateUplink(sites, path.line);
  for (const gateway of GATEWAYS) {
    await shell(sites, MACHINES[gateway], `ip route add local ${NETWORKS[gateway]} dev lo`);
    await shell(sites, gateway, `ip route add ${NETWORKS[gateway]} via ${addressOf(MACHINES[gateway])}`);
  }
  if (join === "routers") await plainRouters(sites, (gateway) => [NETWORKS[gateway]]).connect();
  else await formCluster(sites, join, checkout);
  const player = new Player(sites, path);
  await poll(90_000, async () => {
    const last = (await player.play(GREETING)).at(-1);
    const [connection] = last?.connections ?? [];
    const works = last?.has_settled && connection?.accept?.is_proxied === (join === "proxy");
    return works ? undefined : `no connection passes the ${join}: ${JSON.stringify(connection)}`;
  });
  await player.startBulkFlows();
  return player;
}

async function formCluster(sites: Sites, join: Join, checkout?: string): Promise<void> {
  const cluster = arcticGateways(sites, checkout);
  await cluster.form();
  for (const gateway of GATEWAYS) await cluster.arctic("exit", `networks add ${NETWORKS[gateway]} --peer ${gateway}`);
  await cluster.arctic("exit", `access allow --name mesh --from all --to all${join === "tunnel" ? " --no-proxy" : ""}`);
}
