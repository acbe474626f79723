/** The command lines of the long searches. A script reads its own before the set-up, so this file imports no package. */
import { type CommandLine, helpOf, refuse } from "../base/flags.ts";
import { RELEASE } from "./tools.ts";

const SEEDS = {
  seeds: { type: "string", default: "100", about: "the number of histories" },
  from: { type: "string", default: "1", about: "the first seed" },
} as const;

const HOLD = {
  type: "boolean",
  default: false,
  about: "after a fault, keep the namespaces until Enter is pressed",
} as const;

export const SIMULATE = {
  usage: "npm run simulate -- [FLAGS]",
  about:
    "Runs the real core in virtual time with seeded faults, on all cores. A failure prints one line that replays it.",
  options: {
    ...SEEDS,
    seed: { type: "string", about: "play only this history" },
    peers: { type: "string", default: "16" },
    scenario: { type: "string", default: "chaos", about: "an unknown name lists the scenarios" },
    hostile: { type: "boolean", default: false, about: "in the scenario membership: some members attack the others" },
    verbose: { type: "boolean", default: false, about: "in the scenario membership: print every event" },
  },
} as const satisfies CommandLine;

export const SIMULATE_FLEET = {
  usage: "npm run simulate:fleet -- [FLAGS]",
  about:
    "Runs fleets of @arctic/host in virtual time. test/simulation/README.md describes the four kinds of histories.",
  options: {
    succession: { type: "boolean" },
    deploys: { type: "boolean" },
    promises: { type: "boolean" },
    "long-lines": { type: "boolean" },
    replicas: { type: "string", default: "5" },
    replacements: { type: "string" },
    ...SEEDS,
    seeds: { ...SEEDS.seeds, default: "1" },
  },
} as const satisfies CommandLine;

export const SIMULATE_TEAM = {
  usage: "npm run simulate:team -- [FLAGS]",
  about: `Runs the real @arctic/team in virtual time with seeded faults, and compares the end with a model of the acknowledged writes.
A failure prints one line that replays it.`,
  options: {
    ...SEEDS,
    faults: { type: "string", about: "only these faults, separated by commas" },
    checkout: { type: "string", about: "test another checkout of this repository, after npm install there" },
    verbose: { type: "boolean", default: false, about: "print every step" },
  },
} as const satisfies CommandLine;

export const SIMULATE_REVOCATION = {
  usage: "npm run simulate:revocation -- [FLAGS]",
  about: "Searches for histories in which revoked access returns.",
  options: {
    histories: { type: "string", default: "100" },
    seed: { type: "string", default: "1", about: "the first seed" },
    verbose: { type: "boolean", default: false, about: "also print the steps of histories that pass" },
  },
} as const satisfies CommandLine;

export const FUZZ = {
  usage: "npm run fuzz -- [FLAGS]",
  about: "Feeds mutated frames and documents to core, on all cores. Each failure prints a command that replays it.",
  options: { runs: { type: "string", default: "100000" }, seed: { type: "string", default: "1" } },
} as const satisfies CommandLine;

export const UPGRADE = {
  usage: "npm run upgrade -- [FLAGS]",
  about: "Upgrades a cluster of the last release to this checkout, host by host, under traffic. Needs root.",
  options: {
    from: RELEASE,
    first: { type: "string", multiple: true, choices: ["alpha", "gamma"], about: "the host to begin with" },
  },
} as const satisfies CommandLine;

const CHAOS_KINDS = ["dataplane", "outage", "exits", "restart", "uplinks"] as const;

export const CHAOS = {
  usage: `npm run chaos -- ${CHAOS_KINDS.join("|")} [FLAGS]`,
  about: `Needs root. Exit codes: 0 no findings, 1 findings, 2 wrong arguments.

dataplane: ends data planes and agents with SIGKILL at random moments of starts and changes. After each kill it checks
that the kernel has exactly the rules of the plan. While a data plane is down, no packet may leave unencrypted. While an
agent is down, flows must continue.

outage: cuts the path between two hosts while TCP flows are busy. No flow may end or lose a byte.

exits: silences one of two exits at random moments, as if it had lost its power. New connections must use the other one
within a second, and the probes that notice it must stay small.

restart: ends both data planes, one after the other, and starts them again while TCP flows are busy. No flow may end or
lose a byte.

uplinks: cuts the two uplinks of a host at random moments while TCP flows are busy: one or both, silently or by pulling
the cable, in one direction or both. No flow may end or lose a byte, and no packet may leave unencrypted.`,
  options: {
    only: { type: "string", default: "both", choices: ["dataplane", "agent", "both"], about: "what dataplane kills" },
    kills: { type: "string", default: "20", about: "for dataplane and exits" },
    cuts: { type: "string", default: "200", about: "for uplinks" },
    seconds: { type: "string", multiple: true, default: ["10", "60", "300"], about: "the length of each outage" },
    flows: { type: "string", about: "the number of busy flows (100; for restart 1000)" },
    seed: { type: "string", default: "1" },
  },
  allowPositionals: true,
} as const satisfies CommandLine;

/** Returns the kind of chaos that the words name. */
export function chaosOf(words: readonly string[]): (typeof CHAOS_KINDS)[number] {
  const kind = CHAOS_KINDS.find((one) => one === words.join(" "));
  return kind ?? refuse(`Name one kind of chaos.\n\n${helpOf(CHAOS)}`);
}

export const SEEDED_SEARCH = {
  usage: "npm run compare -- imports|layouts|names|pages [FLAGS]",
  about: `  imports  compares imported WireGuard servers with their originals
  layouts  checks that every machine of the sites that people have is served alike
  names    compares a site's DNS answers with those before Arctic
  pages    compares dashboard pages that stay open with fresh loads`,
  options: {
    seed: { type: "string", default: "1", about: "the first seed" },
    count: { type: "string", default: "20" },
  },
} as const satisfies CommandLine;

/** The comparisons, by their folders in test/system. */
export const COMPARE = {
  gateway: {
    usage: "npm run compare -- [FLAGS] [KEY=VALUE…]",
    about: `Compares Arctic with plain routers in three ways, and then plays a sample of socket calls. If flags select some
comparisons, only those run. The words fix parts of each scenario.

These first words run other comparisons, each with its own --help: failures, imports, layouts, names, pages, reports, sockets.`,
    options: {
      count: { type: "string", about: "the number of scenarios with a service" },
      histories: { type: "string", about: "the number of histories with networks and rules" },
      deletions: {
        type: "boolean",
        default: false,
        about: "delete devices, rules, networks and services under running flows",
      },
      seed: { type: "string", default: "1", about: "the seed of the scenarios, and of the first history" },
      jobs: { type: "string", default: "3", about: "how many scenarios or clusters run at once" },
      settle: { type: "string", default: "20", about: "how many seconds a difference may last after a step" },
      hold: HOLD,
    },
    allowPositionals: true,
  },
  failures: {
    usage: "npm run compare -- failures [FLAGS] [WORD…]",
    about: `Runs the failure matrix, or the failures whose names contain one of the words, such as wan, server/reboot,
after-exit-upgrade, upgrades, host, exit/lan or reports. It marks a fault with ✗, and a difference that the manual lists with ~.`,
    options: {
      all: { type: "boolean", default: false, about: "also print the cells that are equal" },
      logs: { type: "boolean", default: false, about: "print the gateways' logs after a fault" },
      programs: { type: "boolean", default: true, about: "leave out PostgreSQL, OpenSSH, Mosquitto and HAProxy" },
      reports: { type: "boolean", default: true, about: "do not judge the reports" },
      tolerance: {
        type: "string",
        about: "how many seconds later than behind routers an application may notice (15; after a host event 10)",
      },
      away: { type: "string", default: "3", about: "how many seconds a host event lasts" },
      jobs: { type: "string", default: "5", about: "how many clusters run at once" },
      from: { type: "string", about: "run another version of Arctic: a commit or a built checkout" },
    },
    allowPositionals: true,
    allowNegative: true,
  },
  sockets: {
    usage: "npm run compare -- sockets [FLAGS]",
    about: `Plays seeded sequences of socket calls through routers and through Arctic. It marks a fault with ✗. A difference that the
manual lists, or that replays do not repeat, is marked with ~.`,
    options: {
      count: { type: "string", about: "how many sequences are played on each path (200; with --play 1)" },
      seed: { type: "string", default: "1" },
      play: { type: "string", about: 'play this sequence, such as "client connect; server close; client write-tiny"' },
      path: { type: "string", multiple: true, about: "fast or slow (both)" },
      through: {
        type: "string",
        default: "proxy",
        about: "tunnel and routers must show no difference, and so test the test",
      },
      jobs: { type: "string", default: "40", about: "how many sequences run at once on each path" },
      shrink: { type: "string", default: "60", about: "after how many seconds shrinking stops" },
      hold: HOLD,
      from: { type: "string", about: "run another version of Arctic: a commit or a built checkout" },
    },
  },
  reports: {
    usage: "npm run compare -- reports [FLAGS] [WORD…]",
    about: "Seeds every fault, or those with one of the words in their names, and compares Arctic's reports with it.",
    options: { screenshots: { type: "boolean", about: "take the manual's screenshots instead" } },
    allowPositionals: true,
  },
  imports: SEEDED_SEARCH,
  layouts: SEEDED_SEARCH,
  names: SEEDED_SEARCH,
  pages: SEEDED_SEARCH,
} as const satisfies Record<string, CommandLine>;
