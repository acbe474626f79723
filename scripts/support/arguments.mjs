// Gives the scripts their command lines. An old Node cannot load these TypeScript files, so it first gets a message about its version.
if (Number(process.versions.node.split(".")[0]) < 26) {
  process.stderr.write(
    `Arctic's scripts need Node 26 or newer; this is ${process.version}. Install a newer Node and start again.\n`,
  );
  process.exit(1);
}

export const { helpOf, parseFlags, refuse } = await import("../../testkit/src/base/flags.ts");
export const { BENCHMARKS } = await import("../../testkit/src/commands/benchmarks.ts");
export const { LAB, LAB_COMMANDS, PACKAGE } = await import("../../testkit/src/commands/tools.ts");
export const { CHAOS, chaosOf, COMPARE, FUZZ, SIMULATE, SIMULATE_FLEET, SIMULATE_REVOCATION, SIMULATE_TEAM, UPGRADE } =
  await import("../../testkit/src/commands/searches.ts");
export const { readOptions } = await import("../../examples/quickstart/options.ts");
