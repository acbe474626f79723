/** Plays the rows of rows.ts in clusters of three and four sites. Every site has a webhook. */

import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { type Child, makeHosts } from "@arctic/testkit/hosts/world.ts";
import { formCluster } from "../../networks/cluster.ts";
import type { Setup } from "../../networks/model/layout.ts";
import { placesOf, type Sites, shell, wireUp } from "../../networks/sites.ts";
import type { Incident } from "./judge.ts";
import { Observer, type OnResult, pathOf, webhookUrlAt } from "./observer.ts";
import type { Row, Series } from "./rows.ts";

const NETWORKS = { a: "10.71.1.0/24", b: "10.71.3.0/24", b2: "10.71.4.0/24", c: "10.71.2.0/24" } as const;
const SERVER = { address: "10.71.3.10", port: "7000" } as const;
const PYTHON = ["/usr/bin/python3", "-Su", pathOf("./helpers.py")];
const LOSS_PERCENT = 15;

export async function playReportRows(all: readonly Series[], onResult: OnResult): Promise<void> {
  await Promise.all(
    all.map((series) =>
      playSeries(series, onResult).catch((error: Error) =>
        onResult(`${series.name} could not be played`, [error.message]),
      ),
    ),
  );
}

async function playSeries(series: Series, onResult: OnResult): Promise<void> {
  const { gateways } = series;
  const setup: Setup = {
    hosts: gateways.map((name) => ({
      name,
      configuration: "blank",
      allowHost: "none",
      hasNamespace: true,
      isMetered: name === series.metered,
    })),
    hasSameAddresses: false,
    isLossy: false,
  };
  const sites = await makeHosts(placesOf(setup));
  await withCleanup(sites.destroy, async () => {
    await wireUp(sites, setup);
    const observer = new Observer(sites, gateways);
    const webhook = [`ARCTIC_WEBHOOK_URL=${webhookUrlAt("10.70.0.1")}`];
    const { arctic } = await formCluster(sites, setup, Object.fromEntries(gateways.map((name) => [name, webhook])));
    for (const name of gateways) await arctic(`networks add ${NETWORKS[name]} --peer ${name}`);
    await arctic("access allow --from a,c --to b");
    if (gateways.includes("b2")) await arctic("access allow --from b2 --to a");
    sites.start("pc-b", ...PYTHON, "echo", SERVER.port);

    const incidents: Incident[] = [];
    const truth = { sites: gateways, incidents };
    onResult(`${series.name}/healthy`, await observer.untilRight(truth));
    let clients: Child[] = [];
    let traffic: Row["traffic"];
    for (const row of series.rows) {
      if (row.traffic !== traffic) {
        await Promise.all(clients.map((client) => client.end("SIGKILL")));
        clients = await startTraffic(sites, row.traffic);
        traffic = row.traffic;
      }
      await inflict(sites, row.causes);
      record(incidents, row.causes, Date.now());
      onResult(row.name, await observer.untilRight(truth, row.posts));
    }
  });
}

async function startTraffic(sites: Sites, traffic: Row["traffic"]): Promise<Child[]> {
  if (traffic === undefined) return [];
  const command =
    traffic === "tcp" ? [...PYTHON, "send", SERVER.address, SERVER.port] : ["ping", "-n", "-i", "0.02", SERVER.address];
  const clients = (["pc-a", "pc-c"] as const).map((machine) => sites.start(machine, ...command));
  await Promise.all(clients.map((client) => client.waitFor(/connected|bytes from/)));
  return clients;
}

/** Makes the provider drop packets silently, so that no gateway sees a change of its interface. */
async function inflict(sites: Sites, causes: Row["causes"]): Promise<void> {
  const ports = causes.flatMap((cause) => (cause.kind === "outage" ? `"${cause.site}.wan0"` : []));
  const paths = causes.flatMap((cause) =>
    cause.kind === "loss" ? `iifname "${cause.from}.wan0" oifname "${cause.to}.wan0"` : [],
  );
  const chain = (hook: string, rules: readonly string[]) => [
    `chain ${hook} { type filter hook ${hook} priority 0;`,
    ...rules.map((rule) => `${rule} drop`),
    "}",
  ];
  const chains = [
    ...chain(
      "prerouting",
      ports.map((port) => `iifname ${port}`),
    ),
    ...chain(
      "postrouting",
      ports.map((port) => `oifname ${port}`),
    ),
    ...chain(
      "forward",
      paths.map((path) => `${path} ether type != arp numgen random mod 100 < ${LOSS_PERCENT}`),
    ),
  ];
  const script = ["table bridge fault", "delete table bridge fault", "table bridge fault {", ...chains, "}\n"];
  await shell(sites, "wire", `nft -f ${await sites.file("fault.nft", script.join("\n"))}`);
}

/** Ends the incidents whose causes are gone, and begins an incident for each new cause. */
function record(incidents: Incident[], causes: Row["causes"], now: number): void {
  const present = incidents.filter(({ endedAt }) => endedAt === undefined);
  const isSame = (one: unknown, other: unknown) => JSON.stringify(one) === JSON.stringify(other);
  for (const incident of present) if (!causes.some((cause) => isSame(cause, incident.cause))) incident.endedAt = now;
  for (const cause of causes)
    if (!present.some((incident) => isSame(cause, incident.cause)))
      incidents.push({ cause, beganAt: now, endedAt: undefined });
}
