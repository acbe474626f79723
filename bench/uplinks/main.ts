import { choiceFlag, numberFlag, parseFlags } from "@arctic/testkit/base/flags.ts";
import { BENCHMARKS } from "@arctic/testkit/commands/benchmarks.ts";
import { startTwoUplinks } from "@arctic/testkit/hosts/two-uplinks.ts";
import { BUILT, withTestbeds } from "../dataplane/testbeds.ts";
import { serveCalls, serveDownloads } from "../dataplane/traffic.ts";
import { limited, type Row, report } from "../support/report.ts";
import { attempt, sideBySide } from "../support/side-by-side.ts";
import { TRIALS, type Trial, WARM_S } from "./trials.ts";

/** Compares Arctic with the kernel's MPTCP on a site with two emulated uplinks. */

const { values } = parseFlags(BENCHMARKS.uplinks);
const parts = choiceFlag("part", values.part, Object.keys(TRIALS) as (keyof typeof TRIALS)[]);
const sizes = {
  seconds: numberFlag("seconds", values.seconds, WARM_S + 2),
  idleSeconds: numberFlag("idle-seconds", values["idle-seconds"], 1),
};
const budgetMbit = numberFlag("side-by-side", values["side-by-side"], 0);

const rows = await withTestbeds((open) => {
  const measure = async ({ lines, setting, measure }: Trial): Promise<Row[]> => {
    const site = await open(startTwoUplinks(lines, setting, BUILT));
    await Promise.all([serveDownloads(site.pair.world, "server"), serveCalls(site.pair.world, "server")]);
    return measure(site, sizes).finally(site.destroy);
  };
  const jobs = parts.map((name) => {
    const trial: Trial = TRIALS[name];
    return {
      mbit: trial.isLight === true ? 1 : trial.lines[0].downMbit + trial.lines[1].downMbit,
      run: async () => (await attempt(name, () => measure(trial))) ?? [limited(`${name} failed`, "", Number.NaN, 0)],
    };
  });
  return sideBySide(jobs, budgetMbit);
});
report(rows.flat());
