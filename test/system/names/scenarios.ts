/** Draws a company's public zones, its names in Arctic, its upstream resolver and its site's DNS cache. */
import type { PlanResolver } from "@arctic/dataplane";
import { createRandom, type Random } from "@arctic/testkit/base/random.ts";
import { siteOf } from "@arctic/testkit/layouts/layouts.ts";

export const CAMPUS = siteOf("hq", 3, "campus");
export const DIRECTORY = `${CAMPUS.lan}.10`;
export const FORWARDED = "corp.example";
export const REVERSE_ZONE = `${CAMPUS.lan.split(".").reverse().join(".")}.in-addr.arpa`;

/** Matches the addresses that the zones publish, which no name in Arctic has. */
export const PUBLISHED_ADDRESS = /198\.51\.100\.|2001:db8:80:/;

/** Matches the addresses that the forwarded domain has in public, which its directory does not know. */
export const OUTSIDE_ADDRESS = /198\.51\.100\.200/;

export const UPSTREAMS = ["IPv4", "IPv6", "link-local by name", "link-local by number"] as const;
export const CACHES = ["no cache", "dnsmasq", "Unbound"] as const;

/** The names that may have records. A CNAME points to an earlier name, so there is no loop. */
const NAMES = [
  "proxy.provider.example",
  "example.org",
  "wiki.example.org",
  "www.example.org",
  "dev.wiki.example.org",
  "apps.example.org",
  "*.apps.example.org",
  "shop.example.org",
  "mail.vpn.example.org",
  `wiki.${FORWARDED}`,
  `intranet.${FORWARDED}`,
];
/** A public CNAME into the forwarded domain. */
const PORTAL = "portal.example.org";
const ALIASES = ["example.org", "wiki.example.org", "*.apps.example.org", `wiki.${FORWARDED}`, "new.example.org"];
const TYPES = ["A", "AAAA", "CNAME", "HTTPS", "SVCB", "MX", "TXT", "ANY"];

export interface Question {
  readonly name: string;
  readonly type: string;
}

/** The lines of each zone's file, without its SOA and NS records. */
export type Zones = Readonly<Record<string, readonly string[]>>;

export interface Scenario {
  readonly zones: Readonly<Record<"public" | "directory", Zones>>;
  readonly plan: PlanResolver;
  readonly upstream: (typeof UPSTREAMS)[number];
  readonly cache: (typeof CACHES)[number];
  /** In random order, because an earlier answer may spoil a cache. */
  readonly questions: readonly Question[];
  /** What was drawn, for people. */
  readonly text: string;
}

export const isWithin = (name: string, zone: string): boolean => `.${name}`.endsWith(`.${zone}`);

/** Twelve consecutive seeds have every pair of an upstream and a cache. */
export function scenarioOf(seed: number): Scenario {
  const random = createRandom(seed);
  const upstream = UPSTREAMS[seed % UPSTREAMS.length] as Scenario["upstream"];
  const cache = CACHES[seed % CACHES.length] as Scenario["cache"];
  const plan = planOf(random);
  const lines = NAMES.flatMap((name, at) => linesOf(name, at, random));
  const linesIn = (zone: string): string[] => lines.filter((line) => isWithin(line.split(". ")[0] ?? "", zone));
  const isSplit = random.next() < 0.5;
  const zones = {
    public: {
      "example.org": [...linesIn("example.org"), `${PORTAL}. CNAME intranet.${FORWARDED}.`],
      "provider.example": linesIn("provider.example"),
      ...(isSplit && { [FORWARDED]: [`intranet.${FORWARDED}. A 198.51.100.200`] }),
    },
    directory: {
      [FORWARDED]: linesIn(FORWARDED),
      [REVERSE_ZONE]: [`20.${REVERSE_ZONE}. PTR files.${FORWARDED}.`],
    },
  };
  const [forward] = plan.forwards;
  const names = [
    ...NAMES,
    PORTAL,
    "new.example.org",
    "a.b.apps.example.org",
    "no.wiki.example.org",
    `mail.${plan.domain}`,
  ];
  const questions = [
    ...names.flatMap((name) => TYPES.map((type) => ({ name: name.replace("*", "a"), type }))),
    { name: "_8443._https.wiki.example.org", type: "HTTPS" },
    ...(forward?.reverse.length ? [{ name: `20.${REVERSE_ZONE}`, type: "PTR" }] : []),
  ]
    .filter(({ name }) => forward !== undefined || !isWithin(name, FORWARDED))
    .map((question) => ({ question, order: random.next() }))
    .sort((a, b) => a.order - b.order)
    .map(({ question }) => question);
  const text = [
    plan.domain,
    `aliases ${plan.aliases?.map(({ name }) => name).join(" ") || "none"}`,
    ...(forward ? [`${FORWARDED} forwarded${forward.reverse.length > 0 ? " with --reverse" : ""}`] : []),
    ...(isSplit ? [`${FORWARDED} also public`] : []),
    `upstream ${upstream}`,
    cache,
  ].join(", ");
  return { zones, plan, upstream, cache, questions, text };
}

function planOf(random: Random): PlanResolver {
  const addresses = (): string[] => [`${CAMPUS.lan}.20`, ...(random.next() < 0.3 ? ["fd71:3::20"] : [])];
  const reverse = random.next() < 0.6 ? [`${CAMPUS.lan}.0/24`] : [];
  return {
    domain: random.next() < 0.7 ? "arctic.internal" : "vpn.example.org",
    records: [{ name: "mail", addresses: addresses() }],
    aliases: ALIASES.filter(() => random.next() < 0.6).map((name) => ({ name, addresses: addresses() })),
    forwards: random.next() < 0.7 ? [{ domain: FORWARDED, servers: [DIRECTORY], reverse, aliases: [] }] : [],
  };
}

function linesOf(name: string, at: number, random: Random): string[] {
  const ipv4 = `198.51.100.${at + 1}`;
  const ipv6 = `2001:db8:80::${at + 1}`;
  const hints = `ipv4hint=${ipv4} ipv6hint=${ipv6}`;
  // The provider and the directory do not know each other's zones.
  const targets = NAMES.slice(0, at)
    .filter((other) => isWithin(other, FORWARDED) === isWithin(name, FORWARDED))
    .map((other) => other.replace("*", "a"));
  if (name !== "example.org" && targets.length > 0 && random.next() < 0.45)
    return [`${name}. CNAME ${random.pick(targets)}.`];
  const target = (): string => random.pick([".", ...targets.map((other) => `${other}.`)]) ?? ".";
  const optional = [
    `${name}. AAAA ${ipv6}`,
    `${name}. HTTPS 1 ${target()} alpn=h2 ${hints}`,
    `${name}. SVCB 1 ${target()} mandatory=ipv4hint ${hints}`,
    `${name}. MX 10 ${random.pick(targets) ?? "mx.provider.example"}.`,
    `${name}. TXT "text ${at}"`,
    ...(name === "wiki.example.org" ? [`_8443._https.${name}. HTTPS 1 ${name}. ${hints}`] : []),
  ];
  return [`${name}. A ${ipv4}`, ...optional.filter(() => random.next() < 0.6)];
}
