import { parseArgs } from "node:util";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { killAgents } from "./agent.ts";
import { killDataplane } from "./dataplane.ts";
import { silenceExits } from "./exits.ts";
import type { ChaosOptions } from "./options.ts";
import { cutPath, type Outage, restartDataplanes, runOutages } from "./outage.ts";
import { type Cuts, cutUplinks } from "./uplinks.ts";

const HELP = `npm run chaos -- dataplane [--only dataplane|agent] [--kills N] [--seed N]
npm run chaos -- outage [--seconds N]... [--flows N]
npm run chaos -- exits [--kills N] [--seed N]
npm run chaos -- restart [--flows N]
npm run chaos -- uplinks [--cuts N] [--flows N] [--seed N]

Needs root.

dataplane: ends data planes and agents with SIGKILL at random moments of starts and changes. After each kill it checks
that the kernel has exactly the rules of the plan. While a data plane is down, no packet may leave unencrypted. While an
agent is down, flows must continue.

  --only WHAT  kill only data planes, or only agents
  --kills N    the number of kills (20)
  --seed N     the seed of the moments and plans (1)

outage: cuts the path between two hosts while TCP flows are busy. No flow may end or lose a byte.

  --seconds N  the length of an outage; repeat it for several (10, 60 and 300)
  --flows N    the number of flows (100)

exits: silences one of two exits at random moments, as if it had lost its power. New connections must use the other one
within a second, and the probes that notice it must stay small.

restart: ends both data planes, one after the other, and starts them again while TCP flows are busy. No flow may end or
lose a byte.

  --flows N    the number of flows (1000)

uplinks: cuts the two uplinks of a host at random moments while TCP flows are busy: one or both, silently or by pulling
the cable, in one direction or both. No flow may end or lose a byte, and no packet may leave unencrypted.

  --cuts N     the number of cuts (200)
  --flows N    the number of flows (100)
  --seed N     the seed of the cuts (1)

Exit codes: 0 no findings, 1 findings, 2 wrong arguments.
`;

process.exitCode = await main(process.argv.slice(2));

async function main(args: readonly string[]): Promise<number> {
  const asked = read(args);
  if (asked === "help") {
    process.stdout.write(HELP);
    return 0;
  }
  if (typeof asked === "string") {
    process.stderr.write(`${asked}\n\n${HELP}`);
    return 2;
  }
  const missing = await missingForWorld();
  if (missing !== undefined) throw new Error(`this needs network namespaces, but: ${missing}`);
  const progress = (text: string): void => void process.stderr.write(text);
  const findings = await run(asked, progress);
  for (const finding of findings) process.stdout.write(`${finding}\n`);
  process.stdout.write(`${nameOf(asked)}: ${findings.length === 0 ? "no findings" : `${findings.length} findings`}\n`);
  return findings.length === 0 ? 0 : 1;
}

function nameOf(asked: Chaos): string {
  if (asked.type === "outages") return asked.outages.map(({ name }) => name).join(", ");
  return `${asked.type === "uplinks" ? `${asked.cuts} cuts` : `${asked.kills} kills`}, seed ${asked.seed}`;
}

function run(asked: Chaos, progress: (text: string) => void): Promise<string[]> {
  switch (asked.type) {
    case "dataplane":
      return killAll(asked, progress);
    case "outages":
      return runOutages(asked.outages, asked.flows, progress);
    case "exits":
      return silenceExits(asked, progress);
    case "uplinks":
      return cutUplinks(asked, progress);
  }
}

async function killAll({ kills, seed, only }: Kills, progress: (text: string) => void): Promise<string[]> {
  const ofAgents = { dataplane: 0, agent: kills, both: Math.floor(kills / 2) }[only];
  const ofDataplane = kills - ofAgents;
  return [
    ...(ofDataplane === 0 ? [] : await killDataplane({ kills: ofDataplane, seed }, progress)),
    ...(ofAgents === 0 ? [] : await killAgents({ kills: ofAgents, seed }, progress)),
  ];
}

interface Kills extends ChaosOptions {
  readonly type: "dataplane";
  readonly only: "dataplane" | "agent" | "both";
}

interface Outages {
  readonly type: "outages";
  readonly outages: readonly Outage[];
  readonly flows: number;
}

interface Deaths extends ChaosOptions {
  readonly type: "exits";
}

type Chaos = Kills | Outages | Deaths | (Cuts & { readonly type: "uplinks" });

function read(args: readonly string[]): Chaos | string {
  try {
    const { values, positionals } = parseArgs({
      args: [...args],
      allowPositionals: true,
      options: {
        kills: { type: "string", default: "20" },
        cuts: { type: "string", default: "200" },
        seed: { type: "string", default: "1" },
        only: { type: "string", default: "both" },
        seconds: { type: "string", multiple: true, default: ["10", "60", "300"] },
        flows: { type: "string" },
        help: { type: "boolean", default: false },
      },
    });
    if (values.help || positionals.length === 0) return "help";
    const type = (["dataplane", "outage", "exits", "restart", "uplinks"] as const).find(
      (one) => one === positionals[0],
    );
    if (positionals.length > 1 || type === undefined) return `There is no chaos named "${positionals.join(" ")}".`;
    for (const [flag, texts, least] of [
      ["kills", [values.kills], 1],
      ["cuts", [values.cuts], 1],
      ["seed", [values.seed], 0],
      ["seconds", values.seconds, 1],
      ["flows", values.flows === undefined ? [] : [values.flows], 1],
    ] as const) {
      const wrong = texts.find((text) => !Number.isSafeInteger(Number(text)) || Number(text) < least);
      if (wrong !== undefined) return `--${flag}: ${wrong} is not a whole number of at least ${least}.`;
    }
    if (type === "exits") return { type, kills: Number(values.kills), seed: Number(values.seed) };
    if (type === "uplinks")
      return { type, cuts: Number(values.cuts), flows: Number(values.flows ?? 100), seed: Number(values.seed) };
    if (type === "outage") {
      const outages = values.seconds.map((seconds) => cutPath(Number(seconds)));
      return { type: "outages", outages, flows: Number(values.flows ?? 100) };
    }
    if (type === "restart")
      return { type: "outages", outages: [restartDataplanes], flows: Number(values.flows ?? 1000) };
    const { only } = values;
    if (only !== "dataplane" && only !== "agent" && only !== "both")
      return `--only: ${only} is neither dataplane nor agent.`;
    return { type, kills: Number(values.kills), seed: Number(values.seed), only };
  } catch (error) {
    return error instanceof Error ? error.message : String(error);
  }
}
