import { readFileSync } from "node:fs";
import * as z from "zod";
import { type Runner, runOrThrow } from "../../base/linux/runner.ts";
import { lenient, nftJsonFrom, nftObjects } from "../../base/linux/tool-json.ts";
import { NFT_TABLE, REPAIR_TABLE, RETURN_PATH_TABLE, UPLINKS_TABLE } from "../../plan/desired/names.ts";
import type { Expression, ForeignChain } from "./foreign-chain.ts";
import { chainsFromSave, natPriority } from "./iptables-ruleset.ts";

const OWN_TABLES = [NFT_TABLE, RETURN_PATH_TABLE, UPLINKS_TABLE, REPAIR_TABLE];

/** Reads other programs' firewall rules. Never throws: an unreadable table becomes a chain that may do anything. */
export async function readForeignChains(runner: Runner): Promise<ForeignChain[]> {
  // List the tables as text, because Debian 12's nft prints invalid JSON if a table has a flag.
  const { code, stdout } = await runner.run(terseListing([], "list tables"));
  const unlisted = code === 0 ? [] : unreadable("nft", "inet", "(all tables)");
  const ofNft = [...stdout.matchAll(/^table (\S+) (\S+)$/gm)]
    .filter(([, family, name = ""]) => family !== "arp" && (family !== "inet" || !OWN_TABLES.includes(name)))
    .map(([, family = "", name = ""]) => readNftTable(runner, family, name));
  // Listing a legacy table creates it, so this reads only tables that exist.
  const ofLegacy = ["ip", "ip6"].flatMap((family) =>
    legacyTablesOf(family).map(
      async (name) =>
        (await savedChains(runner, "iptables-legacy", family, name)) ?? unreadable("iptables-legacy", family, name),
    ),
  );
  return [...unlisted, ...(await Promise.all([...ofNft, ...ofLegacy])).flat()];
}

/**
 * Returns the arguments for a listing without the elements of named sets, which packets may fill. nft 1.0 loads all
 * elements despite `--terse`, unless one of its commands lists a ruleset. This lists the `arp` ruleset, which is nearly
 * always empty.
 */
const terseListing = (options: readonly string[], command: string): string[] => [
  "nft",
  "--terse",
  ...options,
  `list ruleset arp; ${command}`,
];

async function readNftTable(runner: Runner, family: string, name: string): Promise<ForeignChain[]> {
  const command = `list table ${family} ${name}`;
  const table = await listing(runner, command);
  const hasFlags = nftObjects(table, "table", z.object({ flags: z.unknown() })).some(
    ({ flags }) => flags !== undefined,
  );
  if (table === undefined || hasFlags) {
    const { stdout } = await runner.run(terseListing([], command));
    if (/^\tflags .*dormant/m.test(stdout.slice(stdout.lastIndexOf(`table ${family} ${name} {`)))) return [];
  }
  if (table === undefined) return unreadable("nft", family, name);
  const chains = chainsFrom(table);
  // Prefer iptables-save if its listing is complete. nft's JSON does not show iptables matches, and iptables omits
  // rules that it did not write.
  const saved = IPTABLES_TABLES.includes(name) ? await savedChains(runner, "iptables-nft", family, name) : undefined;
  const isWhole = chains.every((chain) =>
    saved?.some((one) => one.name === chain.name && one.hook === chain.hook && one.rules.length === chain.rules.length),
  );
  return saved !== undefined && isWhole ? saved : chains;
}

const IPTABLES_TABLES = ["raw", "mangle", "nat", "filter", "security"];

const unreadable = (tool: ForeignChain["tool"], family: string, table: string): ForeignChain[] => [
  { tool, family, table, name: "(unreadable)", hook: "unknown", dropsByPolicy: true, rules: [] },
];

const text = lenient(z.string());
const chainSchema = z.object({
  family: z.string(),
  name: z.string(),
  table: z.string(),
  type: text,
  hook: text,
  prio: lenient(z.int()),
  policy: text,
});
const ruleSchema = z.object({ chain: z.string(), expr: z.array(z.record(z.string(), z.unknown())) });
const vmapSchema = z.object({
  key: z.unknown(),
  data: z.object({ set: z.array(z.tuple([z.unknown(), z.record(z.string(), z.unknown())])) }),
});

/** Reads the listing of one table. */
export function chainsFrom(table: unknown): ForeignChain[] {
  const rulesByChain = Map.groupBy(nftObjects(table, "rule", ruleSchema), ({ chain }) => chain);
  return nftObjects(table, "chain", chainSchema).map(
    ({ family, table: tableName, name, type, hook, prio, policy }) => ({
      tool: "nft",
      family,
      table: tableName,
      name,
      hook,
      isNat: type === "nat",
      priority: type === "nat" ? natPriority(hook ?? "") : prio,
      dropsByPolicy: policy === "drop",
      rules: (rulesByChain.get(name) ?? []).flatMap(({ expr }) => withoutVerdictMap(expr)),
    }),
  );
}

/** Expands a rule that ends in a verdict map into one rule per element. */
function withoutVerdictMap(rule: readonly Expression[]): (readonly Expression[])[] {
  const map = vmapSchema.safeParse(rule.at(-1)?.vmap).data;
  if (map === undefined) return [rule];
  return map.data.set.map(([right, verdict]) => [
    ...rule.slice(0, -1),
    { match: { op: "==", left: map.key, right } },
    verdict,
  ]);
}

async function listing(runner: Runner, command: string): Promise<unknown> {
  try {
    // Each command prints one line.
    const lines = (await runOrThrow(runner, terseListing(["--json"], command))).trimEnd().split("\n");
    return nftJsonFrom(lines.at(-1) ?? "");
  } catch {
    return undefined;
  }
}

async function savedChains(
  runner: Runner,
  tool: "iptables-nft" | "iptables-legacy",
  family: string,
  table: string,
): Promise<ForeignChain[] | undefined> {
  if (family !== "ip" && family !== "ip6") return undefined;
  const { code, stdout } = await runner.run([`${tool.replace("ip", family)}-save`, "-t", table]);
  return code === 0 ? chainsFromSave(stdout, family, tool) : undefined;
}

function legacyTablesOf(family: string): string[] {
  try {
    return readFileSync(`/proc/net/${family}_tables_names`, "utf8").split("\n").filter(Boolean);
  } catch {
    return [];
  }
}
