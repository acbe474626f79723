import { defineConfig } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";

/** Each project is named for the question that its tests answer. */
const project = (name: string, include: string[], options: Record<string, unknown> = {}) => ({
  resolve: { conditions: ["arctic-source"] },
  ssr: { resolve: { conditions: ["arctic-source"] } },
  test: {
    name,
    include,
    environment: "node" as const,
    // Tests wait for events, not for a time: these limits only end a test that hangs, even on a busy machine.
    testTimeout: 120_000,
    hookTimeout: 120_000,
    expect: { poll: { timeout: 90_000 } },
    ...options,
  },
});

/** The files of a worker share its process, which loads the sources once. */
const computing = { maxWorkers: 2, isolate: false, sequence: { groupOrder: 0 } };

/** These tests mostly wait for processes, timers and sockets, so more of them run at once than there are cores. */
const waiting = { maxWorkers: 6, isolate: false, sequence: { groupOrder: 1 } };

/** These seeded searches on virtual time stand among the unit tests of Pegasus. */
const SIMULATED_LINES = "packages/dataplane/test/unit/pegasus/lines/*.test.ts";

/** These files take a minute or more each. If one of them started last, the other workers would have nothing to do. */
const LONG =
  /\/(pegasus|devices|disk-full|quickstart|manual|custom-records|gateway|dhcp|exit-policy|dataplane|running-cluster|dashboard|advice|networks|access|loss-repair|tunnel-key|conflicts)\.test/;

class LongFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const rank = ({ moduleId }: TestSpecification): number => (LONG.test(moduleId) ? 0 : 1);
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

export default defineConfig({
  test: {
    sequence: { sequencer: LongFirst },
    projects: [
      project("unit", ["packages/*/test/unit/**/*.test.ts"], { ...computing, exclude: [SIMULATED_LINES] }),
      project("property", ["packages/*/test/property/**/*.test.ts"], computing),
      project("conformance", ["test/conformance/**/*.test.ts"], computing),
      project("simulation", ["test/simulation/**/*.test.ts", SIMULATED_LINES], computing),
      project("attacks", ["test/attacks/**/*.test.ts", "test/fuzz/**/*.test.ts"], computing),
      project("architecture", ["test/architecture/**/*.test.ts"], computing),
      project("contract", ["test/contracts/**/*.test.ts", "packages/*/test/contract/**/*.test.ts"], waiting),
      project("examples", ["examples/**/*.test.ts", "test/browser/**/*.test.ts"], waiting),
      project("integration", ["packages/*/test/integration/**/*.test.ts", "test/compat/*.test.ts"], waiting),
      project("system", ["test/system/**/*.test.ts", "packages/*/test/system/**/*.test.ts"], waiting),
    ],
  },
});
