import { choiceFlag, numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { type Row, report } from "../support/report.ts";
import { renewalRows } from "./renewals.ts";
import { trafficRows } from "./traffic.ts";

/**
 * Measures a gateway at which people sign in: how soon traffic passes after a sign-in, and what the renewals of many
 * people cost in CPU time and in gossip. `--heartbeat 60` measures gossip in real time, and takes 20 minutes.
 */

const { values } = parseFlags({
  options: {
    part: { type: "string", multiple: true },
    people: { type: "string", default: "1000" },
    sites: { type: "string", default: "4" },
    heartbeat: { type: "string", default: "6" },
    rounds: { type: "string", default: "3" },
    json: { type: "boolean" },
  },
});
const parts = choiceFlag("part", values.part, ["traffic", "renewals"] as const);
const size = {
  people: numberFlag("people", values.people, 1),
  sites: numberFlag("sites", values.sites, 2),
  heartbeatSeconds: numberFlag("heartbeat", values.heartbeat, 1),
  rounds: numberFlag("rounds", values.rounds, 1),
};

// oidc-provider prints notices, and the output is reserved for the results.
console.info = console.error;
process.env.ARCTIC_TEST_BUILT = "1";
const rows: Row[] = [];
for (const part of parts) rows.push(...(await (part === "traffic" ? trafficRows(size.rounds) : renewalRows(size))));
report(rows);
