import { join } from "node:path";
import { parseArgs } from "node:util";
import { releaseCheckout } from "../test/support/programs.ts";
import { type Contender, interleave, medianRow } from "./dataplane/rounds.ts";
import { bulkContender, bulkRow, connectionContender, connectionRow } from "./dataplane/tcp-contenders.ts";
import { arcticTestbed, namespacesOf, type Testbed, withTestbeds } from "./dataplane/testbeds.ts";
import { download, mbitOf } from "./dataplane/traffic.ts";
import { type Row, report } from "./support/report.ts";
import { SERVERS, wanTestbed } from "./wan/testbed.ts";

/** Compares this checkout's data planes with those of 0.2 (or `--from COMMIT`): on a LAN, and on the paths of `wan`. */

const PARTS = { lan, wan } as const;
const { values } = parseArgs({
  options: {
    part: { type: "string", multiple: true, default: Object.keys(PARTS) },
    rounds: { type: "string", default: "5" },
    json: { type: "boolean" },
  },
});
const RELEASE = join(releaseCheckout(), "packages/dataplane/dist/main.js");

type Open = <C extends Testbed>(testbed: Promise<C>) => Promise<C>;

function roundsOf<C extends Testbed, T>(testbeds: readonly C[], contender: (testbed: C) => Contender<T>) {
  const [namespaces, wanted] = [new Set(testbeds.flatMap(namespacesOf)), Number(values.rounds)];
  return interleave(testbeds.map(contender), { namespaces, wanted, most: wanted });
}

async function lan(open: Open): Promise<Row[]> {
  const ours = await open(arcticTestbed(1));
  const release = { ...(await open(arcticTestbed(1, RELEASE))), name: "release" };
  const both = [ours, release];
  return [
    bulkRow("LAN: one stream", await roundsOf(both, bulkContender), ours, release, { atLeast: 0.9 }),
    connectionRow("LAN: new connections", await roundsOf(both, connectionContender), ours, release, 0.9),
  ];
}

async function wan(open: Open): Promise<Row[]> {
  const stream = ({ name, world }: Testbed) => ({
    name,
    measure: async () => mbitOf(await download(world, "client", SERVERS.arctic, 6)),
  });
  const rows: Row[] = [];
  for (const [roundTripMs, lossPercent] of [
    [10, 0],
    [100, 1],
  ] as const) {
    const line = { roundTripMs, lossPercent, downMbit: 300, upMbit: 300, queueMs: 100 };
    const both = [await open(wanTestbed(line)), { ...(await open(wanTestbed(line, RELEASE))), name: "release" }];
    const row = {
      name: `${roundTripMs} ms, ${lossPercent} %: one stream`,
      unit: "Mbit/s",
      ours: "arctic",
      rival: "release",
    };
    rows.push(medianRow({ ...row, rounds: await roundsOf(both, stream), of: Number, target: { atLeast: 0.95 } }));
  }
  return rows;
}

const rows: Row[] = [];
for (const [name, part] of Object.entries(PARTS))
  if (values.part.includes(name)) rows.push(...(await withTestbeds(part)));
report(rows);
