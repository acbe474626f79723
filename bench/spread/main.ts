import { fork } from "node:child_process";
import { fileURLToPath } from "node:url";
import { parseFlags } from "@arctic/testkit/base/flags.ts";
import { limited, type Row, report } from "../support/report.ts";
import { falseAlarms, idleBytes, settledCluster, spreadRow, worstDeath, worstSpread } from "./measures.ts";

/** The measurements. Each runs in its own process with its own hosts. */
const PARTS: Readonly<Record<string, (peerHours: number) => Row[]>> = {
  hundred: () => clusterOf(100, { updates: 10, idle: 400, deaths: 8 }),
  thousand: () => clusterOf(1000, { updates: 10, idle: 400, deaths: 5 }),
  alarms: (peerHours) => {
    const name = `live peers reported dead in ${peerHours.toLocaleString("en-US")} peer-hours, 5 % of frames lost`;
    const alarms = falseAlarms(settledCluster(100, 5), peerHours, 0.05);
    return [limited(name, "", alarms, 0)];
  },
};

const { values } = parseFlags({
  options: {
    part: { type: "string", multiple: true },
    "peer-hours": { type: "string", default: "1000" },
    json: { type: "boolean", default: false },
  },
});
const peerHours = Number(values["peer-hours"]);
const asked = values.part ?? Object.keys(PARTS);
const unknown = asked.find((name) => !Object.hasOwn(PARTS, name));
if (unknown !== undefined || !Number.isFinite(peerHours) || peerHours <= 0) {
  process.stderr.write(`--part takes ${Object.keys(PARTS).join(", ")}; --peer-hours takes a number above 0\n`);
  process.exitCode = 2;
} else if (process.send !== undefined) process.send(PARTS[asked[0] ?? ""]?.(peerHours) ?? []);
else report((await Promise.all(asked.map((name) => measure(name)))).flat());

/** Runs each part in its own process, because a thousand hosts need a large heap. */
function measure(part: string): Promise<Row[]> {
  const child = fork(fileURLToPath(import.meta.url), ["--part", part, "--peer-hours", String(peerHours)], {
    execArgv: [...process.execArgv, "--max-old-space-size=12000"],
  });
  return new Promise((resolve, reject) => {
    let rows: Row[] | undefined;
    child.on("message", (message: Row[]) => {
      rows = message;
    });
    child.on("exit", (code) => (rows === undefined ? reject(new Error(`${part} exited with ${code}`)) : resolve(rows)));
  });
}

function clusterOf(
  size: number,
  asks: { readonly updates: number; readonly idle: number; readonly deaths: number },
): Row[] {
  const cluster = settledCluster(size, 1);
  const name = size.toLocaleString("en-US");
  const calm = spreadRow(size, 0, worstSpread(cluster, asks.updates, 0), 0.5);
  const lossy = spreadRow(size, 0.1, worstSpread(cluster, asks.updates, 0.1), 1);
  cluster.runFor(300_000);
  const mean = idleBytes(cluster, 600_000);
  return [
    calm,
    lossy,
    limited(`traffic sent by an idle peer, ${name} peers`, "B/s", mean, asks.idle),
    limited(
      `all of ${name} peers detect a dead host, worst of ${asks.deaths}`,
      "s",
      worstDeath(cluster, asks.deaths),
      10,
    ),
  ];
}
