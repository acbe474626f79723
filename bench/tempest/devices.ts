import { withCleanup } from "@arctic/testkit/base/cleanup.ts";
import { choiceFlag, numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { makeHosts } from "@arctic/testkit/hosts/world.ts";
import { placesOf } from "../../test/system/networks/sites.ts";
import { type Row, report } from "../support/report.ts";
import { joinRows, rateRows } from "./device-measures.ts";
import { SETUP, startTestbed } from "./device-testbed.ts";

/**
 * Measures a gateway with many devices: how soon a new device works, whether adding it disturbs another device, and a
 * device's throughput compared with bare WireGuard.
 */

const { values } = parseFlags(BENCHMARKS.devices);
const parts = choiceFlag("part", values.part, ["join", "rate"] as const);
const size = {
  devices: numberFlag("devices", values.devices, 2),
  rounds: numberFlag("rounds", values.rounds, 1),
  seconds: numberFlag("seconds", values.seconds, 1),
};

process.env.ARCTIC_TEST_BUILT = "1";
const sites = await makeHosts(placesOf(SETUP));
const rows: Row[] = [];
await withCleanup(sites.destroy, async () => {
  const testbed = await startTestbed(sites, size.devices);
  for (const part of parts) rows.push(...(await (part === "join" ? joinRows : rateRows)(testbed, size)));
});
report(rows);
