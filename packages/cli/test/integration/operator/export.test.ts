import { writeFileSync } from "node:fs";
import * as fc from "fast-check";
import { afterAll, beforeAll, expect, test } from "vitest";
import { type Company, startCompany } from "../../support/company.ts";

let source: Company;
let target: Company;
beforeAll(async () => {
  [source, target] = await Promise.all([startCompany(["a", "b"]), startCompany(["a", "b"])]);
});
afterAll(() => Promise.all([source.remove(), target.remove()]));

const line = (...parts: (string | fc.Arbitrary<string>)[]) =>
  fc
    .tuple(...parts.map((part) => (typeof part === "string" ? fc.constant(part) : part)))
    .map((all) => all.join("").trim());
const one = fc.constantFrom;
const name = one("hq", "shop", "lab");
const side = one("hq", "shop", "lab", "all", "sites", "hq,lab", "10.1.0.8/29");
const options = one("", " --group sites", " --masquerade", " --as 10.201.0.0/24");
const command = fc.oneof(
  line("networks add 10.", one("1", "2", "3"), ".0.0/24 --name ", name, " --peer ", one("a", "b", "b,a"), options),
  line("networks add 0.0.0.0/0 --peer a"),
  line("networks update ", name, one(" --name lab", " --name hq", " --group=", " --cidr 10.4.0.0/24")),
  line(
    "access allow --from ",
    side,
    " --to ",
    fc.oneof(side, one("internet")),
    one("", " --ports icmp,tcp/1-9", " --no-proxy"),
  ),
  line(
    "services create --name s",
    one("1", "2"),
    " --target-peer b --dest-cidr 10.8.0.0/24",
    one("", " --bandwidth-limit 5"),
  ),
  line("peers update b ", one("--description $HOME", "--relay", "--no-dashboard")),
  line("networks delete ", name, " --yes"),
);

/** Returns a cluster's configuration without ids and timestamps. */
async function configurationOf({ admin }: Company): Promise<Record<string, unknown>[]> {
  const { peers } = await admin.json("peers list");
  const lists = await Promise.all(["networks", "access", "services"].map((topic) => admin.json(`${topic} list`)));
  const kept =
    /^(\d*|name|cidr|as|peer_ids|groups|masquerade|from|to|ports|proxy|\w+_peer_id|routes|dest_cidr|bandwidth\w+|follows_rules|description|is_relay|dashboard)$/;
  const nameOf = (value: unknown) => peers.find(({ id }: { id: string }) => id === value)?.name ?? value;
  const items = [...peers, ...lists.flatMap(({ networks, rules, services }) => networks ?? rules ?? services)];
  const plain = JSON.parse(JSON.stringify(items, (key, value) => (kept.test(key) ? nameOf(value) : undefined)));
  return plain.sort((a: object, b: object) => JSON.stringify(a).localeCompare(JSON.stringify(b)));
}

test("an export, applied to other hosts, gives the same configuration, except for what it names on stderr", async () => {
  for (const line of [
    "networks add 10.1.0.0/24 --peer a --name hq",
    "networks add 10.2.0.0/24 --peer b --name shop --group sites",
    "access allow --name base --from hq --to shop --ports tcp/1",
  ])
    await source.admin.ok(line);
  let rules = 0;
  for (const commands of await fc.sample(fc.array(command, { minLength: 12, maxLength: 12 }), {
    seed: 4,
    numRuns: 4,
  })) {
    // Some commands are refused, such as a second network with the same addresses.
    for (const words of commands) if (!(await isRepeated(words))) await source.admin.run(words);
    const { stdout, stderr } = await source.admin.run("compose export");
    const moved = ["a", "b"].reduce(
      (text, host) => text.replaceAll(source.addressOf(host), target.addressOf(host)),
      stdout,
    );
    writeFileSync(target.at("cluster.yaml"), moved);
    await target.admin.ok(`compose apply ${target.at("cluster.yaml")} --prune --yes`);
    const isWhole = (item: Record<string, unknown>) => !("from" in item && stderr.includes(`the rule ${item.name},`));
    const expected = (await configurationOf(source)).filter(isWhole);
    expect((await configurationOf(target)).filter(isWhole), commands.join("\n")).toEqual(expected);
    rules += expected.filter((item) => "from" in item).length;
  }
  expect(rules).toBeGreaterThan(2);
});

/** A compose file cannot hold two services with the same name, so the export fails if a name is repeated. */
async function isRepeated(words: string): Promise<boolean> {
  const [, service] = /^services create --name (\w+)/.exec(words) ?? [];
  return service !== undefined && (await source.admin.run(`services get ${service}`)).code === 0;
}
