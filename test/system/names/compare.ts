/**
 * Compares the answers at a site with those of the servers that it asked before Arctic. No answer for an internal name
 * may lead to a published address. Every other name must get the answer that it got before.
 */
import type { PlanResolver } from "@arctic/dataplane";
import {
  DIRECTORY,
  FORWARDED,
  isWithin,
  OUTSIDE_ADDRESS,
  PUBLISHED_ADDRESS,
  type Question,
  type Scenario,
} from "./scenarios.ts";
import { type Site, UPSTREAM } from "./site.ts";

interface Answer {
  readonly status: string;
  readonly records: readonly { readonly name: string; readonly type: string; readonly data: string }[];
}

/** Returns the differences as human-readable text. */
export async function compareNames(site: Site, scenario: Scenario): Promise<string[]> {
  const { questions } = scenario;
  const server = await site.play(scenario);
  const before = await ask(site, "hq", questions, ({ name }) =>
    isWithin(name, FORWARDED) || name.endsWith(".arpa") ? DIRECTORY : UPSTREAM,
  );
  const differences = new Set<string>();
  // The second round finds what the first has left in the caches.
  for (let round = 0; round < 2 && differences.size === 0; round += 1) {
    const after = await ask(site, "hq-vlan", questions, () => server);
    for (const [at, question] of questions.entries()) {
      const problem = problemOf(scenario, question, before[at] as Answer, after[at] as Answer);
      if (problem !== undefined) differences.add(`${question.name} ${question.type} ${problem}`);
    }
  }
  return [...differences].sort();
}

/** @throws Error if a query gets no response. */
async function ask(
  { world }: Site,
  place: string,
  questions: readonly Question[],
  serverOf: (question: Question) => string,
): Promise<Answer[]> {
  const lines = questions.map((one) => `@${serverOf(one)} ${one.name} ${one.type}\n`);
  const file = await world.file("questions", lines.join(""));
  const output = await world.inside(place, "dig", "+nocookie", "+noall", "+comments", "+answer", "-f", file);
  const replies = output.split(";; Got answer:").slice(1);
  if (replies.length !== questions.length)
    throw new Error(`${replies.length} of ${questions.length} queries are answered`);
  return replies.map((reply) => ({
    status: /status: (\w+)/.exec(reply)?.[1] ?? "",
    records: [...reply.matchAll(/^([^;\s]\S*)\.\s+\d+\s+IN\s+(\w+)\s+(.*)$/gm)].map(
      ([, name = "", type = "", data = ""]) => ({ name, type, data }),
    ),
  }));
}

function problemOf({ plan, cache }: Scenario, question: Question, before: Answer, after: Answer): string | undefined {
  const { name, type } = question;
  const unless = (expected: string, seen: string): string | undefined =>
    seen === expected ? undefined : `gives ${textOf(after)}, not ${expected}`;
  const isInternal = (other: string): boolean => addressesOf(plan, other.replace(/^(_[^.]+\.)+/, "")) !== undefined;
  const leaks = after.records.some(
    (record) => isInternal(record.name) && (record.type === "CNAME" || PUBLISHED_ADDRESS.test(record.data)),
  );
  if (leaks) return `leads an internal name to its published address: ${textOf(after)}`;
  const isForwarded = (other: string): boolean => plan.forwards.length > 0 && isWithin(other, FORWARDED);
  if (after.records.some((record) => isForwarded(record.name) && OUTSIDE_ADDRESS.test(record.data)))
    return `leads a forwarded name to its public address: ${textOf(after)}`;
  // A forwarded name is internal too, so its chain must not lead to an alias's published address either.
  const isFollowed = isForwarded(name) && !["CNAME", "MX", "TXT"].includes(type);
  const targets = before.records.flatMap((record) => (record.type === "CNAME" ? record.data.slice(0, -1) : []));
  const owner = [name, ...(isFollowed ? targets : [])].find(isInternal);
  if (owner !== undefined) {
    if (type === "MX" || type === "TXT")
      return unless(dataOf({ ...before, status: "NOERROR" }, type), dataOf(after, type));
    const own = (addressesOf(plan, owner) ?? []).filter((address) => type === (address.includes(":") ? "AAAA" : "A"));
    return type === "ANY"
      ? unless("NOERROR", after.status)
      : unless(["NOERROR", ...own].join(" "), dataOf(after, type));
  }
  // A server answers ANY with whatever it has cached (RFC 8482).
  if (type === "ANY") return undefined;
  const isOverridden = (other: string): boolean => isInternal(other) || (isForwarded(other) && !isForwarded(name));
  const expected = { ...before, records: before.records.map((record) => withoutHints(record, isOverridden)) };
  if (type === "CNAME") return unless(dataOf(expected, type), dataOf(after, type));
  const passesInternal = before.records.some(
    (record) => record.type === "CNAME" && isOverridden(record.data.slice(0, -1)),
  );
  if (!passesInternal) return unless(textOf(expected), textOf(after));
  // Unbound follows a chain by itself if the target exists only inside, and for the rest of the second in which a client
  // has asked for the CNAME. It then gets the target's internal answer.
  if (cache === "Unbound" && after.records.some((record) => record.type === "CNAME")) return undefined;
  // A cache would store the rest of the chain under the internal name, so only the chain's result can stay.
  return unless(dataOf(expected, type), dataOf(after, type));
}

/** An HTTPS or SVCB record's hints are addresses of its target. */
function withoutHints(record: Answer["records"][number], isOverridden: (name: string) => boolean): typeof record {
  const [, target = "."] = record.data.split(" ");
  if (!["HTTPS", "SVCB"].includes(record.type) || !isOverridden(target.slice(0, -1))) return record;
  return { ...record, data: record.data.replaceAll(/ (mandatory|ipv[46]hint)=\S+/g, "") };
}

function addressesOf({ domain, records, aliases = [] }: PlanResolver, name: string): readonly string[] | undefined {
  const own = [...records.map((one) => ({ ...one, name: `${one.name}.${domain}` })), ...aliases];
  return own.find((one) => one.name === name || (one.name.startsWith("*.") && name.endsWith(one.name.slice(1))))
    ?.addresses;
}

const textOf = ({ status, records }: Answer): string =>
  [status, ...records.map(({ name, type, data }) => `${name} ${type} ${data}`).sort()].join(", ");

const dataOf = ({ status, records }: Answer, type: string): string =>
  [status, ...records.flatMap((record) => (record.type === type ? record.data : [])).sort()].join(" ");
