/** The command line of each benchmark's program. `npm run bench` reads it before the set-up, so this file imports no package. */
import { availableParallelism } from "node:os";
import { fileURLToPath } from "node:url";
import type { CommandLine } from "../base/flags.ts";
import { RELEASE } from "./tools.ts";

const OUTPUT = {
  json: { type: "boolean", default: false, about: "print a line of JSON for each figure" },
  record: { type: "boolean", about: "write the table into the benchmark's page" },
} as const;

export const BENCHMARKS = {
  access: {
    usage: "npm run bench -- access [FLAGS]",
    options: {
      part: { type: "string", multiple: true },
      "mesh-sites": { type: "string", default: "20" },
      sites: { type: "string", default: "500" },
      rules: { type: "string", default: "2000" },
      laptops: { type: "string", default: "5000" },
      seconds: { type: "string", default: "3" },
      ...OUTPUT,
    },
  },
  apply: { usage: "npm run bench -- access apply [FLAGS]", options: OUTPUT },
  agent: {
    usage: "npm run bench -- agent [FLAGS]",
    options: {
      agents: { type: "string", default: "100" },
      threads: { type: "string", default: String(1 + availableParallelism()) },
      updates: { type: "string", default: "10" },
      bursts: { type: "string", default: "20" },
      seconds: { type: "string", default: "60" },
      minutes: { type: "string", default: "60" },
      part: { type: "string", multiple: true },
      ...OUTPUT,
    },
  },
  fleet: {
    usage: "npm run bench -- fleet [FLAGS]",
    options: {
      replacements: { type: "string", default: "1000" },
      "shared-only": { type: "boolean" },
      from: RELEASE,
      ...OUTPUT,
    },
  },
  hub: {
    usage: "npm run bench -- hub [FLAGS]",
    options: {
      sites: { type: "string", default: "200" },
      seconds: { type: "string", default: "30", about: "the duration of each measurement" },
      "idle-seconds": {
        type: "string",
        default: "660",
        about: "longer than the ten minutes after which a member closes a link that it does not need",
      },
      checkout: {
        type: "string",
        default: fileURLToPath(new URL("../../..", import.meta.url)),
        about: "another built checkout, whose programs run instead",
      },
      ...OUTPUT,
    },
  },
  monitoring: {
    usage: "npm run bench -- monitoring [FLAGS]",
    options: {
      rounds: { type: "string", default: "7" },
      flows: { type: "string", default: "50000" },
      ...OUTPUT,
    },
  },
  names: {
    usage: "npm run bench -- names [FLAGS]",
    options: {
      names: { type: "string", default: "5000" },
      rounds: { type: "string", default: "7" },
      queries: { type: "string", default: "2000" },
      ...OUTPUT,
    },
  },
  pegasus: {
    usage: "npm run bench -- pegasus [FLAGS]",
    options: {
      part: { type: "string", multiple: true },
      rounds: { type: "string", default: "5" },
      ...OUTPUT,
    },
  },
  limits: {
    usage: "npm run bench -- pegasus limits [FLAGS]",
    options: {
      mbps: { type: "string", multiple: true, default: ["10", "100", "1000"] },
      seconds: { type: "string", default: "10" },
      ...OUTPUT,
    },
  },
  memory: {
    usage: "npm run bench -- pegasus memory [FLAGS]",
    options: {
      connections: { type: "string", default: "10000" },
      downloads: { type: "string", default: "200" },
      feeds: { type: "string", default: "500" },
      ...OUTPUT,
    },
  },
  relay: {
    usage: "npm run bench -- pegasus relay [FLAGS]",
    options: {
      distance: { type: "string", multiple: true, default: ["2", "40"], about: "the round trip of each uplink, in ms" },
      rate: {
        type: "string",
        default: "150",
        about: "the rate of each uplink, in Mbit/s. A busy machine does not reach the configured rate",
      },
      seconds: { type: "string", default: "6" },
      ...OUTPUT,
    },
  },
  release: {
    usage: "npm run bench -- release [FLAGS]",
    options: {
      part: { type: "string", multiple: true },
      rounds: { type: "string", default: "7" },
      flows: {
        type: "string",
        default: "10000",
        about:
          "the number of idle flows, and how long their CPU time is measured. Pegasus probes each flow once a minute",
      },
      seconds: { type: "string", default: "60" },
      from: RELEASE,
      ...OUTPUT,
    },
  },
  scorecard: {
    usage: "npm run bench -- scorecard [FLAGS]",
    options: {
      path: { type: "string", multiple: true },
      seed: { type: "string", about: "draws this many paths from the seed, instead of the default paths" },
      drawn: { type: "string", default: "20" },
      job: { type: "string", multiple: true },
      way: { type: "string", multiple: true },
      against: {
        type: "string",
        multiple: true,
        default: [],
        about: "a built checkout, which runs as a further contender",
      },
      runs: { type: "string", default: "3" },
      seconds: { type: "string", default: "8" },
      "give-up": { type: "string", default: "2" },
      "side-by-side": {
        type: "string",
        default: "2",
        about: "the number of paths that are measured at the same time. More than two overload two cores",
      },
      from: RELEASE,
      ...OUTPUT,
    },
  },
  team: { usage: "npm run bench -- team [FLAGS]", options: OUTPUT },
  "team-scale": {
    usage: "npm run bench -- team team-scale [FLAGS]",
    options: {
      records: { type: "string", multiple: true, default: ["5000", "20000"] },
      rounds: { type: "string", default: "3" },
      "chromium-records": { type: "string", default: "10000" },
      "chromium-only": { type: "boolean" },
      from: RELEASE,
      ...OUTPUT,
      checkout: { type: "string", about: "makes one measurement of this checkout, in a process of its own" },
    },
  },
  tempest: {
    usage: "npm run bench -- tempest [FLAGS]",
    options: {
      rounds: { type: "string", default: "5" },
      part: { type: "string", multiple: true },
      from: RELEASE,
      ...OUTPUT,
    },
  },
  devices: {
    usage: "npm run bench -- tempest devices [FLAGS]",
    options: {
      part: { type: "string", multiple: true },
      devices: { type: "string", default: "250" },
      rounds: { type: "string", default: "5" },
      seconds: { type: "string", default: "3" },
      ...OUTPUT,
    },
  },
  uplinks: {
    usage: "npm run bench -- uplinks [FLAGS]",
    options: {
      part: { type: "string", multiple: true, about: "the trials to run" },
      seconds: { type: "string", default: "9" },
      "idle-seconds": { type: "string", default: "150", about: "how long the bytes on an idle backup are counted" },
      "side-by-side": {
        type: "string",
        default: "120",
        about: "parts run concurrently as long as their rates add up to at most this value, in Mbit/s",
      },
      ...OUTPUT,
    },
  },
} as const satisfies Record<string, CommandLine>;
