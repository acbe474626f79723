// Finds out which tests a command line selects, and which Debian packages those tests need.
import { canCreateNetwork, directoryPackages, gatewayPackages, providerPackages, trafficPackages } from "./debian.mjs";
import { pinnedNode } from "./pinned-node.mjs";
import { runOrFail } from "./run.mjs";

export const VITEST = "node_modules/vitest/vitest.mjs";

const TIERS = ["default", "system", "release"];

/** @typedef {"default" | "system" | "release"} Tier */

/**
 * @typedef {object} Need
 * @property {string[]} packages
 * @property {RegExp} files The test files that run the packages' programs.
 * @property {Tier} [tier] The first tier that runs these tests, if it is not the default tier.
 * @property {boolean} [usesNetwork] True if these tests run only in network namespaces.
 */

/** @type {Need[]} */
const NEEDS = [
  { packages: ["python3", "python3-cryptography"], files: /second-implementation/, tier: "system" },
  {
    packages: ["chromium"],
    files: /test\/browser\/|test\/system\/reports\/|manual\/sign-in|custom-records|quick-start/,
  },
  { packages: ["prometheus"], files: /examples\/monitoring\//, tier: "system" },
  { packages: ["haproxy", "openssl"], files: /load-balancer|manual\/sign-in/, tier: "system" },
  { packages: ["haproxy", "mariadb-server-core"], files: /pegasus\/openings/, tier: "system", usesNetwork: true },
  { packages: directoryPackages, files: /active-directory/, tier: "release", usesNetwork: true },
  { packages: providerPackages, files: /sign-in\/providers/, tier: "system" },
  { packages: ["libnm0"], files: /device-importers/, tier: "system" },
  { packages: ["zsh", "fish"], files: /cli\/test\/(?!unit).*(credentials|completion)/, tier: "system" },
  { packages: [...trafficPackages, "python3"], files: /test\/system\//, usesNetwork: true },
  {
    packages: gatewayPackages,
    files:
      /test\/system\/((access|firewall|gateway|host|manual|networks|reports)\/|failover|tempest\/first-packets|devices\/resolver)/,
    tier: "system",
    usesNetwork: true,
  },
];

/**
 * A script that asks vitest's own parser, the only one that can tell a file from an option's value. It needs the pinned
 * Node.
 */
const PRINT_HAS_SELECTION = `
  import { parseCLI } from "vitest/node";
  const { filter, options } = parseCLI(["vitest", "run", ...process.argv.slice(1)], { allowUnknownOptions: true });
  console.log(filter.length > 0 || options.project !== undefined);`;

/**
 * Returns a line for each test file that vitest's arguments select, or undefined if they name no file and no project.
 * @param {string[]} args
 * @returns {Promise<string[] | undefined>}
 */
export async function selectedFiles(args) {
  if (args.length === 0) return undefined;
  const answer = await runOrFail(pinnedNode(), ["--input-type=module", "-e", PRINT_HAS_SELECTION, "--", ...args]);
  if (!answer.split("\n").includes("true")) return undefined;
  const listed = await runOrFail(pinnedNode(), [VITEST, "list", ...args, "--filesOnly"]);
  return listed.split("\n").filter((line) => line !== "");
}

/**
 * @param {Tier} tier
 * @returns {Promise<string[]>}
 */
export function packagesOfTier(tier) {
  return usablePackages(NEEDS.filter((need) => TIERS.indexOf(need.tier ?? "default") <= TIERS.indexOf(tier)));
}

/**
 * @param {string[]} paths
 * @returns {Promise<string[]>}
 */
export function packagesOfFiles(paths) {
  return usablePackages(NEEDS.filter(({ files }) => paths.some((path) => files.test(path))));
}

/**
 * Leaves out the packages of tests that this machine skips anyway.
 * @param {Need[]} needs
 * @returns {Promise<string[]>}
 */
async function usablePackages(needs) {
  const hasNetwork = await canCreateNetwork();
  return [
    ...new Set(needs.filter(({ usesNetwork }) => hasNetwork || !usesNetwork).flatMap(({ packages }) => packages)),
  ];
}
