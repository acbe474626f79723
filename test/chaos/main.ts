import { parseFlags, refuse } from "@arctic/testkit/base/flags.ts";
import { CHAOS, chaosOf } from "@arctic/testkit/commands/searches.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { killAgents } from "./agent.ts";
import { killDataplane } from "./dataplane.ts";
import { silenceExits } from "./exits.ts";
import type { ChaosOptions } from "./options.ts";
import { cutPath, type Outage, restartDataplanes, runOutages } from "./outage.ts";
import { type Cuts, cutUplinks } from "./uplinks.ts";

process.exitCode = await main(read());

async function main(asked: Chaos): Promise<number> {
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

function read(): Chaos {
  const { values, positionals } = parseFlags(CHAOS);
  const type = chaosOf(positionals);
  const count = (flag: string, text: string, least = 1): number =>
    Number.isSafeInteger(Number(text)) && Number(text) >= least
      ? Number(text)
      : refuse(`--${flag}: ${text} is not a whole number of at least ${least}.`);
  const kills = count("kills", values.kills);
  const seed = count("seed", values.seed, 0);
  const flows = count("flows", values.flows ?? (type === "restart" ? "1000" : "100"));
  if (type === "exits") return { type, kills, seed };
  if (type === "uplinks") return { type, cuts: count("cuts", values.cuts), flows, seed };
  if (type === "restart") return { type: "outages", outages: [restartDataplanes], flows };
  if (type === "dataplane") return { type, kills, seed, only: values.only as Kills["only"] };
  return { type: "outages", outages: values.seconds.map((seconds) => cutPath(count("seconds", seconds))), flows };
}
