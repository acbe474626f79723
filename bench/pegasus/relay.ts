import { fileURLToPath } from "node:url";
import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { lanOf, makeNatWorld, type NatWorld, type Site, uplinkOf } from "@arctic/testkit/dataplanes/nat-world.ts";
import { BUILT } from "../dataplane/testbeds.ts";
import { download, mbitOf, serveDownloads } from "../dataplane/traffic.ts";
import { type Row, report, row } from "../support/report.ts";

/**
 * Compares TCP through a relay between two sites behind NAT with the throughput of each hop alone. A process emulates
 * each site's uplink.
 */

const { values } = parseFlags(BENCHMARKS.relay);

const DISTANCE = fileURLToPath(new URL("../../examples/quickstart/programs/distance.ts", import.meta.url));

async function main(): Promise<void> {
  const sites = await makeNatWorld(["restricted", "open"], ["restricted", "open"], BUILT);
  await withCleanup(sites.destroy, async () => {
    const [from, openFrom] = sites.entries;
    const [to, openTo] = sites.exits;
    if (from === undefined || openFrom === undefined || to === undefined || openTo === undefined) return;
    const lines = [await insertLongPath(sites, from), await insertLongPath(sites, to)];
    for (const site of sites.exits) await serveDownloads(sites.world, `lan${site.number}`);
    const rows: Row[] = [];
    for (const distance of values.distance) {
      for (const line of lines) line.process.stdin?.write(`${Number(distance) / 2} 0 ${values.rate}\n`);
      for (const streams of ["1", "10"]) {
        const first = await rateOf(sites, from, openTo, streams);
        const second = await rateOf(sites, openFrom, to, streams);
        const relayed = await rateOf(sites, from, to, streams);
        const name = `two uplinks of ${distance} ms: ${streams === "1" ? "one stream" : "ten streams"}`;
        rows.push(
          row(name, "Mbit/s", relayed, "the slower hop", Math.min(first, second), { atLeast: 0.8, limit: 0.6 }),
        );
      }
    }
    report(rows);
  });
}

/** Puts an emulated uplink between a site and the internet. */
async function insertLongPath({ world }: NatWorld, site: Site) {
  const near = uplinkOf(site);
  const far = `${uplinkOf(site)}far`;
  const script = [
    `ip link set ${near} nomaster`,
    `ip link add ${far} type veth peer name ${far}0`,
    `ip link set ${far}0 master br0 up`,
  ];
  await world.inside("internet", "sh", "-ec", script.join("; "));
  const line = world.start("internet", process.execPath, DISTANCE, near, far, "0", "0", "1000");
  await line.waitFor(/ready/);
  return line;
}

async function rateOf(sites: NatWorld, from: Site, to: Site, streams: string): Promise<number> {
  await sites.connect(from, to);
  await sites.answered("tcp", from, to);
  const server = `${lanOf(to)}.10`;
  return mbitOf(await download(sites.world, `lan${from.number}`, server, Number(values.seconds), Number(streams)));
}

await main();
