/**
 * Assigns each test file to a vitest project, and to a tier: `npm test`, `npm run test:system`, or `.ci/run release`, which also runs
 * the files of the system tier, with all their repeats.
 */
import { globSync } from "node:fs";
import { join } from "node:path";

export const TIERS = ["default", "system", "release"] as const;
export type Tier = (typeof TIERS)[number];

export interface Project {
  readonly name: string;
  /** Whether the tests keep a CPU busy, or mostly wait for processes, timers and sockets. */
  readonly workload: "computing" | "waiting";
  readonly include: readonly string[];
  readonly exclude?: readonly string[];
  /** Repeats other projects' files with this `ARCTIC_TEST_LAYOUT`. The system tier repeats only the file `sample`. */
  readonly layout?: string;
  readonly sample?: string;
}

/** These seeded searches on virtual time stand among the unit tests of Pegasus. */
const SIMULATED_LINES = "packages/dataplane/test/unit/pegasus/lines/*.test.ts";
/** This test keeps a core busy with 70 nodes in one process, so it must not run beside the tests that wait. */
const MANY_NODES = "packages/host/test/integration/presence.test.ts";
/** A dozen tabs and two agents keep every core busy. Beside three clusters, this search takes several times as long. */
const MANY_TABS = "test/browser/stale-pages.test.ts";
const SYSTEM_TESTS = ["test/system/**/*.test.ts", "packages/*/test/system/**/*.test.ts"];

/** The CLI's tests that start from a cluster of several hosts. */
const CLI_ON_CLUSTERS = [
  "packages/cli/test/integration/moving/{gateway-rules,import}.test.ts",
  "packages/cli/test/integration/operator/{change-sets,costs,failover,help-desk,removal,views}.test.ts",
  "packages/cli/test/integration/operator/{names,name-diagnosis}.test.ts",
];

/** Each project is named for the question that its tests answer. */
export const PROJECTS: readonly Project[] = [
  { name: "unit", workload: "computing", include: ["packages/*/test/unit/**/*.test.ts"], exclude: [SIMULATED_LINES] },
  { name: "property", workload: "computing", include: ["packages/*/test/property/**/*.test.ts"] },
  { name: "conformance", workload: "computing", include: ["test/conformance/**/*.test.ts"] },
  {
    name: "simulation",
    workload: "computing",
    include: ["test/simulation/**/*.test.ts", "test/revocation/*.test.ts", SIMULATED_LINES, MANY_NODES],
  },
  { name: "attacks", workload: "computing", include: ["test/attacks/**/*.test.ts", "test/fuzz/**/*.test.ts"] },
  {
    name: "architecture",
    workload: "computing",
    include: ["test/architecture/**/*.test.ts", "bench/summary/*.test.ts"],
  },
  {
    name: "contract",
    workload: "waiting",
    include: ["test/contracts/**/*.test.ts", "packages/*/test/contract/**/*.test.ts"],
  },
  { name: "pages", workload: "computing", include: [MANY_TABS] },
  {
    name: "examples",
    workload: "waiting",
    include: ["examples/**/*.test.ts", "test/browser/**/*.test.ts"],
    exclude: [MANY_TABS],
  },
  {
    name: "integration",
    workload: "waiting",
    include: ["packages/*/test/integration/**/*.test.ts", "test/{released,stored}/*.test.ts"],
    exclude: [MANY_NODES],
  },
  { name: "system", workload: "waiting", include: SYSTEM_TESTS },
  {
    name: "nat-headquarters",
    workload: "waiting",
    layout: "headquarters",
    sample: "packages/cli/test/integration/second-day.test.ts",
    include: [
      ...CLI_ON_CLUSTERS,
      "packages/cli/test/integration/{cluster,credentials,join,second-day,shared-tickets,stolen-secret}.test.ts",
      "packages/cli/test/integration/operator/{export,load-balancer,merge,plans,rights}.test.ts",
    ],
  },
  {
    name: "nat-branch",
    workload: "waiting",
    layout: "branch",
    sample: "packages/cli/test/integration/operator/failover.test.ts",
    // A client secret is never relayed, so its operator must work at the enrolling gateway.
    include: [...CLI_ON_CLUSTERS, "packages/cli/test/integration/operator/sign-in.test.ts"],
  },
];

/** The files of `npm run test:system`. They are slow, or need programs that `npm test` does not install. */
export const SYSTEM_TIER: readonly string[] = [
  ...SYSTEM_TESTS,
  "examples/custom-records/*.test.ts",
  "examples/monitoring/*.test.ts",
  "examples/{react,registry}/*.test.ts",
  "test/browser/{devices,input,own-changes,tabs,team-tabs,traffic}.test.ts",
  "test/browser/{company,forms,link-history,names,people}.test.ts",
  MANY_TABS,
  "packages/agent/test/integration/{clock-skew,faults,kills,process,restore}.test.ts",
  "packages/agent/test/integration/trust/{authority,change-sets,conflicts,gateways,peer-removal,stolen-key}.test.ts",
  "packages/agent/test/integration/api/{history,relay}.test.ts",
  "packages/cli/test/integration/{credentials,interrupted,join,second-day,shared-tickets}.test.ts",
  "packages/cli/test/integration/moving/*.test.ts",
  "packages/cli/test/integration/operator/{change-sets,costs,device-files,export,failover,fields,help-desk}.test.ts",
  "packages/cli/test/integration/operator/{load-balancer,merge,offboarding,plans,removal,rights}.test.ts",
  "packages/cli/test/integration/operator/{names,name-diagnosis,replace,sign-in}.test.ts",
  "packages/cli/test/integration/planner/*.test.ts",
  "packages/dataplane/test/integration/{pegasus-paths,pegasus-splice}.test.ts",
  "packages/host/test/integration/{deploys,fleet,join}.test.ts",
  MANY_NODES,
  "packages/team/test/integration/quick-start.test.ts",
  // The longer seeded searches.
  "packages/core/test/property/arrival-order.test.ts",
  "packages/dataplane/test/unit/repair/{no-harm,path-loss}.test.ts",
  "test/{attacks,fuzz,revocation}/*.test.ts",
  "test/conformance/second-implementation.test.ts",
  "test/simulation/{simulation,storm,fleet/fleet,team/team}.test.ts",
];

/** The files that only `.ci/run release` runs: the manual on further layouts, its longest pages, and the largest simulation. */
export const RELEASE_TIER: readonly string[] = [
  "test/system/manual/{beside-routers,through-branch,headquarters,active-directory}.test.ts",
  "test/system/manual/{deployments,device-failover,everyday-changes,migrate,sign-in}.test.ts",
  "test/simulation/large/absent-limit.test.ts",
];

/** The files that take longest in their tier. They start first. */
export const SLOW_FILES: readonly string[] = [
  "packages/agent/test/integration/sign-in/gateway.test.ts",
  "packages/team/test/integration/team.test.ts",
  "test/browser/dashboard.test.ts",
  MANY_TABS,
  "test/revocation/revocation.test.ts",
  "test/system/{quickstart,gateway/gateway,failures/failures,reports/{reports,advice},networks/networks}.test.ts",
  "test/system/{imports/imports,layouts/layouts,networks/deletions/deletions,sockets/sockets}.test.ts",
  "test/system/manual/{manual,beside-routers,through-branch,headquarters,active-directory,devices,names,sign-in}.test.ts",
  "packages/dataplane/test/system/{pegasus,uplinks/metered,pegasus/other-user,tempest/first-packets}.test.ts",
];

/** The system test that `npm test` runs: a cluster that carries real traffic. */
export const REAL_CLUSTER = "test/system/manual/first-cluster.test.ts";

/** Returns the project's files in a tier, or all its files if no tier is given. */
export function filesOf({ include, exclude, layout, sample }: Project, tier?: Tier): string[] {
  const systemFiles = new Set(findFiles(SYSTEM_TIER, [REAL_CLUSTER]));
  const releaseFiles = new Set(findFiles(RELEASE_TIER));
  const tiersOf = (file: string): Tier[] => {
    if (releaseFiles.has(file) || (layout !== undefined && file !== sample)) return ["release"];
    return layout !== undefined || systemFiles.has(file) ? ["system", "release"] : ["default"];
  };
  return findFiles(include, exclude).filter((file) => tier === undefined || tiersOf(file).includes(tier));
}

/** Returns the matching paths, relative to the repository's root. */
export function findFiles(include: readonly string[], exclude: readonly string[] = []): string[] {
  const cwd = join(import.meta.dirname, "..");
  const excluded = new Set(globSync([...exclude], { cwd }));
  return globSync([...include], { cwd, exclude: ["**/node_modules"] }).filter((file) => !excluded.has(file));
}
