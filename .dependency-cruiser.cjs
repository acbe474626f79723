/** Which file may import which (ARCHITECTURE.md). Each rule's comment is the reason that a broken build shows. */
const coreOrder = [
  "base",
  "faults",
  "encoding",
  "readers",
  "crypto",
  "identity",
  "license",
  "registry",
  "kinds",
  "trust",
  "access",
  "gossip",
  "node",
  "host",
];
const filesOf = (layer) => `${layer}/`;
const coreLayers = coreOrder.map((layer, index) => ({
  name: `core-${layer}-imports-only-lower-layers`,
  comment:
    "Inside core, a folder imports only folders before it in this list, so that each can be read without later ones.",
  severity: "error",
  from: { path: `^packages/core/src/${filesOf(layer)}` },
  to: {
    path: "^packages/core/src/",
    pathNot: `^packages/core/src/(${coreOrder
      .slice(0, index + 1)
      .map(filesOf)
      .join("|")})`,
  },
}));

/** The parts of the two programs, from the lowest to the highest. Parts in one inner list do not import each other. */
const partsByProgram = {
  dataplane: [["base"], ["plan"], ["pegasus", "tempest", "resolver"], ["kernel", "paths"], ["monitoring"], ["program"]],
  agent: [["base"], ["storage"], ["stored"], ["gateway"], ["peer"], ["monitoring"], ["api", "sign-in"]],
};
const programLayers = Object.entries(partsByProgram).flatMap(([program, layers]) =>
  layers.map((parts, index) => ({
    name: `${program}-${parts.join("-")}-imports-only-lower-parts`,
    comment: "A part imports only the parts below it, so that it can be read without the others.",
    severity: "error",
    from: { path: `^packages/${program}/src/(${parts.join("|")})/` },
    to: {
      path: `^packages/${program}/src/(${layers.slice(index).flat().join("|")})/`,
      pathNot: `^packages/${program}/src/$1/`,
    },
  })),
);

module.exports = {
  forbidden: [
    {
      name: "no-cycles",
      comment: "Files that import each other cannot be understood or tested alone.",
      severity: "error",
      from: {},
      to: { circular: true },
    },
    ...coreLayers,
    ...programLayers,
    {
      name: "core-is-pure",
      comment: "Core does no IO: it runs in a browser, in the simulator and in the agent alike.",
      severity: "error",
      from: { path: "^packages/core/src" },
      to: { dependencyTypes: ["core"] },
    },
    {
      name: "controlplane-is-pure",
      comment:
        "The control plane decides from records. It does no IO, so it runs in the agent, the CLI and a browser alike.",
      severity: "error",
      from: { path: "^packages/controlplane/src" },
      to: { dependencyTypes: ["core"] },
    },
    {
      name: "controlplane-knows-no-program",
      comment:
        "The control plane knows only the pure contract of the data plane, and nothing of the programs that use it.",
      severity: "error",
      from: { path: "^packages/controlplane/src" },
      to: { path: "^packages/(agent/|cli/|dashboard/|dataplane/src/(?!internal-plan|base/addresses/forbidden))" },
    },
    {
      name: "core-depends-on-little",
      comment: "Core may use noble, stablelib, ulid and @exodus/bytes, nothing else.",
      severity: "error",
      from: { path: "^packages/core/src" },
      to: { path: "node_modules/(?!@noble/|@stablelib/|ulid/|@exodus/bytes/)" },
    },
    {
      name: "noble-only-in-crypto",
      comment: "Curves, hashes and ciphers are used in core/crypto alone.",
      severity: "error",
      from: { path: "^packages", pathNot: "^packages/core/src/crypto/" },
      to: { path: "node_modules/@(noble|stablelib)" },
    },
    {
      name: "host-and-team-use-core-from-outside",
      comment: "The packages for applications know core by what it exports, and nothing of the agent.",
      severity: "error",
      from: { path: "^packages/(host|team)/src" },
      to: { path: "^packages/(agent|cli|dataplane|core/src/(?!index|host\\.|internal|internal-base|channel\\.))" },
    },
    {
      name: "client-knows-only-core",
      comment: "Applications install the API client alone, so it must not need the agent or its native code.",
      severity: "error",
      from: { path: "^packages/client/src" },
      to: { path: "^packages/(?!client/|core/)" },
    },
    {
      name: "dataplane-knows-no-cluster",
      comment:
        "The data plane takes a plan and answers with what it observed. Of our code it imports only the CIDR parser, the match, the readers, the faults and pacing.",
      severity: "error",
      from: { path: "^packages/dataplane/src" },
      to: {
        path: "^packages/(core|agent|cli)/",
        pathNot: "/(internal-base|encoding/cidr|access/match|readers|faults)\\.ts$",
      },
    },
    {
      name: "cli-speaks-to-the-api",
      comment:
        "The CLI and the dashboard use the typed client, the control plane and core, never the agent or the data plane.",
      severity: "error",
      from: { path: "^packages/(cli|dashboard)/src" },
      to: { path: "^packages/(agent|dataplane)" },
    },
    {
      name: "agent-uses-the-dataplane-from-outside",
      comment: "The agent knows the plan and the control client, which the data plane's index exports.",
      severity: "error",
      from: { path: "^packages/agent/src" },
      to: { path: "^packages/(cli/|dataplane/src/(?!index|internal|base/addresses/forbidden))" },
    },
    {
      name: "no-package-reaches-into-anothers-src",
      comment: "A package is known by what it exports.",
      severity: "error",
      from: { path: "^packages/([^/]+)/src" },
      to: {
        path: "^packages/[^/]+/src/(?!index\\.ts|internal(-fleet|-plan)?\\.ts|agent\\.ts|base/addresses/forbidden-addresses\\.ts|platforms/|internal-base\\.ts|host\\.ts|channel\\.ts|readers\\.ts|faults\\.ts|access\\.ts|(schema|signing|portable)\\.ts|access/match\\.ts|encoding/cidr\\.ts)",
        pathNot: "^packages/$1/src",
      },
    },
    {
      name: "child-processes-in-one-place",
      comment: "Only the data plane's runner and the agent's restore command start processes.",
      severity: "error",
      from: {
        path: "^packages/[^/]+/src",
        pathNot: ["^packages/dataplane/src/base/linux/runner\\.ts$", "^packages/agent/src/base/host/programs\\.ts$"],
      },
      // A type says what a child process is; only a value can start one.
      to: { path: "^(node:)?child_process$", dependencyTypesNot: ["type-only"] },
    },
  ],
  options: {
    doNotFollow: { path: "node_modules" },
    // Only our own: most libraries are in a dist/, and rules about them must see it.
    exclude: { path: "^packages/[^/]+/dist/" },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: "tsconfig.json" },
    enhancedResolveOptions: {
      exportsFields: ["exports"],
      conditionNames: ["arctic-source", "import", "node", "default"],
      extensions: [".ts", ".js", ".mjs"],
    },
  },
};
