import { availableParallelism } from "node:os";
import { join } from "node:path";
import { defineConfig, type TestProjectInlineConfiguration } from "vitest/config";
import { BaseSequencer, type TestSpecification } from "vitest/node";
import { filesOf, findFiles, PROJECTS, type Project, SLOW_FILES, TIERS } from "./test/tiers.ts";

/** `scripts/test.mjs` chooses the tier. Without a tier, arguments select among all files. */
const tier = TIERS.find((name) => name === process.env.ARCTIC_TEST_TIER);

const cores = availableParallelism();

/** Tests that mostly wait get more workers than there are cores. Each of them starts several processes, so the number has a limit. */
const SCHEDULING = {
  // The duration of a simulation grows with the machine's load, so a short limit would assert a speed.
  computing: { maxWorkers: cores, sequence: { groupOrder: 0 }, testTimeout: 600_000 },
  waiting: { maxWorkers: Math.min(2 * cores, 12), sequence: { groupOrder: 1 } },
};

/** Starts the slow files first. If one of them started last, the other workers would have nothing to do. */
class SlowFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const slow = new Set(findFiles(SLOW_FILES).map((path) => join(import.meta.dirname, path)));
    const rank = ({ moduleId }: TestSpecification): number => (slow.has(moduleId) ? 0 : 1);
    return (await super.sort(files)).sort((a, b) => rank(a) - rank(b));
  }
}

function configure(project: Project): TestProjectInlineConfiguration {
  return {
    test: {
      name: project.name,
      include: filesOf(project, tier),
      environment: "node",
      // Node loads the sources itself. Vite's module runner would turn each use of an import into a call of a getter.
      experimental: { viteModuleRunner: false, nodeLoader: false },
      execArgv: ["--conditions=arctic-source"],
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
    sequence: { sequencer: SlowFirst },
    projects: PROJECTS.map(configure),
  },
});
