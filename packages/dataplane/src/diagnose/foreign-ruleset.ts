import { readFileSync } from "node:fs";
import * as z from "zod";
import { lenient, nftJsonFrom, nftObjects } from "../contract/tool-json.ts";
import type { Runner } from "../linux/runner.ts";
import { NFT_TABLE, UPLINKS_TABLE, WAY_BACK_TABLE } from "../planning/names.ts";
import type { Expression, ForeignChain } from "./foreign-chain.ts";
import { chainsFromSave } from "./iptables-ruleset.ts";

/** Reads other programs' firewall rules. Never throws: unreadable rules count as absent. */
export async function readForeignChains(runner: Runner): Promise<ForeignChain[]> {
  // As text, because the JSON of Debian 12's nft is damaged if a table has a flag.
  const { stdout } = await runner.run(["nft", "list", "tables"]);
  const tables = [...stdout.matchAll(/^table (\S+) (\S+)$/gm)]
    .map(([, family = "", name = ""]) => ({ family, name }))
    .filter(({ family, name }) => family !== "inet" || ![NFT_TABLE, WAY_BACK_TABLE, UPLINKS_TABLE].includes(name));
  const ofNft = tables.map(async ({ family, name }) => {
    // nft does not show the matches of iptables in its JSON.
    const saved = name === "filter" ? await savedChains(runner, "iptables-nft", family) : [];
    return saved.length > 0 ? saved : chainsFrom(await listing(runner, ["-t", "list", "table", family, name]));
  });
  // Listing a legacy table creates it, so this reads only tables that exist.
  const ofLegacy = ["ip", "ip6"]
    .filter(hasLegacyFilter)
    .map((family) => savedChains(runner, "iptables-legacy", family));
  return (await Promise.all([...ofNft, ...ofLegacy])).flat();
}

const text = lenient(z.string());
const chainSchema = z.object({
  family: z.string(),
  name: z.string(),
  table: z.string(),
  type: text,
  hook: text,
  policy: text,
});
const ruleSchema = z.object({ chain: z.string(), expr: z.array(z.record(z.string(), z.unknown())) });
const vmapSchema = z.object({
  key: z.unknown(),
  data: z.object({ set: z.array(z.tuple([z.unknown(), z.record(z.string(), z.unknown())])) }),
});

/** Reads the listing of one table. Only filter chains keep their hook, because NAT chains drop nothing. */
export function chainsFrom(table: unknown): ForeignChain[] {
  const rulesByChain = Map.groupBy(nftObjects(table, "rule", ruleSchema), ({ chain }) => chain);
  return nftObjects(table, "chain", chainSchema).map(({ family, table: tableName, name, type, hook, policy }) => ({
    ...{ tool: "nft", family, table: tableName, name },
    hook: type === "filter" ? hook : undefined,
    dropsByPolicy: policy === "drop",
    rules: (rulesByChain.get(name) ?? []).flatMap(({ expr }) => withoutVerdictMap(expr)),
  }));
}

/** A rule that ends in a map of verdicts becomes one rule for each element. */
function withoutVerdictMap(rule: readonly Expression[]): (readonly Expression[])[] {
  const map = vmapSchema.safeParse(rule.at(-1)?.vmap).data;
  if (map === undefined) return [rule];
  return map.data.set.map(([right, verdict]) => [
    ...rule.slice(0, -1),
    { match: { op: "==", left: map.key, right } },
    verdict,
  ]);
}

async function listing(runner: Runner, command: readonly string[]): Promise<unknown> {
  try {
    return nftJsonFrom((await runner.run(["nft", "-j", ...command])).stdout);
  } catch {
    return undefined;
  }
}

async function savedChains(
  runner: Runner,
  tool: "iptables-nft" | "iptables-legacy",
  family: string,
): Promise<ForeignChain[]> {
  if (family !== "ip" && family !== "ip6") return [];
  const { code, stdout } = await runner.run([`${tool.replace("ip", family)}-save`, "-t", "filter"]);
  return code === 0 ? chainsFromSave(stdout, family, tool) : [];
}

function hasLegacyFilter(family: string): boolean {
  try {
    return readFileSync(`/proc/net/${family}_tables_names`, "utf8").split("\n").includes("filter");
  } catch {
    return false;
  }
}
