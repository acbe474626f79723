import { availableParallelism } from "node:os";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { filesOf, PROJECTS, type Project, TIERS } from "./test/tiers.ts";

/** `scripts/test.mjs` chooses the tier. Without a tier, arguments select among all files. */
const tier = TIERS.find((name) => name === process.env.ARCTIC_TEST_TIER);

const cores = availableParallelism();

/** Tests that mostly wait get more workers than there are cores. Each of them starts several processes, so the number has a limit. */
const SCHEDULING = {
  // The duration of a simulation grows with the machine's load, so a short limit would assert a speed.
  computing: { maxWorkers: cores, sequence: { groupOrder: 0 }, testTimeout: 600_000 },
  waiting: { maxWorkers: Math.min(2 * cores, 12), sequence: { groupOrder: 1 } },
};

/** These files take longest. If one of them started last, the other workers would have nothing to do. */
const LONGEST = /\/test\/system\/(quickstart|gateway\/gateway|failures\/failures)\.test/;
const LONG =
  /\/system\/(manual|reports)\/|\/(pegasus|devices|disk-full|custom-records|gateway|dhcp|exit-policy|dataplane|running-cluster|dashboard|advice|networks|access|loss-repair|tunnel-key|conflicts|first-cluster|authority|faults)\.test/;

class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => {
      if (LONGEST.test(moduleId)) return 0;
      return LONG.test(moduleId) ? 1 : 2;
    };
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

function configure(project: Project): TestProjectInlineConfiguration {
  return {
    resolve: { conditions: ["arctic-source"] },
    ssr: { resolve: { conditions: ["arctic-source"] } },
    test: {
      name: project.name,
      include: filesOf(project, tier),
      environment: "node",
      env: { ARCTIC_TEST_LAYOUT: project.layout ?? process.env.ARCTIC_TEST_LAYOUT ?? "" },
      // The files of a worker share its process, which loads the sources once.
      isolate: false,
      // Tests wait for events, not for a time: these limits only end a test that hangs, even on a busy machine.
      testTimeout: 120_000,
      hookTimeout: 120_000,
      expect: { poll: { timeout: 90_000 } },
      ...SCHEDULING[project.workload],
    },
  };
}

export default defineConfig({
  test: {
    sequence: { sequencer: LongFirst },
    projects: PROJECTS.map(configure),
  },
});
