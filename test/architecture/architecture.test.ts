import { readdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { describe, expect, it } from "vitest";

const ROOT = join(import.meta.dirname, "../..");
const rules = createRequire(import.meta.url)("../../.dependency-cruiser.cjs") as {
  readonly forbidden: readonly { readonly name: string; readonly comment?: string }[];
};

describe("imports", () => {
  it("have rules with a comment that explains a failure", () => {
    expect(rules.forbidden.filter(({ comment }) => comment === undefined || comment.length < 20)).toEqual([]);
  });
});

describe("core", () => {
  it("lists each of its exports, including types", () => {
    const index = readFileSync(join(ROOT, "packages/core/src/index.ts"), "utf8");
    expect(index).not.toMatch(/export \*/);
    const types = [...index.matchAll(/export (type )?\{([^}]*)\}/g)].flatMap(([, isTypes, names = ""]) =>
      names
        .split(",")
        .map((name) => name.trim())
        .filter((name) => name !== "" && (isTypes !== undefined || name.startsWith("type ")))
        .map((name) => name.replace(/^type /, "")),
    );
    expect(types.sort()).toEqual(TYPES);
  });
});

describe("restricted APIs", () => {
  it("sockets are opened by the transports, the API's server and client, Pegasus, the control socket, the tunnel, the probes of uplinks and traces, the resolver, and a store's lock", () => {
    const places =
      /^packages\/(agent\/src\/(base\/transport\/|api\/http\/server\.ts)|client\/src\/http\/opening\.ts|dataplane\/src\/(pegasus\/|program\/control\/|tempest\/|paths\/uplinks\/|resolver\/proxy\/|monitoring\/diagnose\/client-probes\.ts)|host\/src\/store\/file-lock\.ts)/;
    const opening =
      /import \{[^}]*\b(connect|createConnection|createServer|createSocket|Server|Socket)\b[^}]*\} from "node:(net|tls|dgram)"/;
    const opened = PACKAGES.flatMap((name) => filesUsing(name, opening));
    expect(opened.filter((path) => !places.test(path))).toEqual([]);
  });

  it("the environment is read in one file of the agent", () => {
    expect(filesUsing("agent", /process\.env/)).toEqual(["packages/agent/src/base/config/config.ts"]);
  });

  it("the environment is read in one file of the data plane and one of the command", () => {
    expect(filesUsing("dataplane", /process\.env/)).toEqual(["packages/dataplane/src/main.ts"]);
    expect(filesUsing("cli", /process\.env/)).toEqual(["packages/cli/src/host/environment.ts"]);
  });

  it.each(["core", "controlplane"])(
    "%s reads no clock, sets no timer, draws no randomness and sees no process",
    (name) => {
      const impure =
        /\bDate\.now\b|new Date\(\)|Math\.random|setTimeout|setInterval|\bprocess\.|\bglobalThis\b|crypto\.getRandomValues/;
      expect(filesUsing(name, impure)).toEqual([]);
    },
  );

  // The declarations of @exodus/bytes load Node's types, so the compiler accepts these names in core.
  it("core uses none of Node's globals", () => {
    expect(filesUsing("core", /\b(Buffer|setImmediate|queueMicrotask|fetch\(|console\.|performance\.)/)).toEqual([]);
  });

  it("the control plane generates no keys, and only its queries wait for the answers of their caller", () => {
    expect(filesUsing("controlplane", /randomBytes|\bBuffer\b/)).toEqual([]);
    expect(filesUsing("controlplane", /\b(async |Promise\b)/).filter((path) => !path.includes("/queries/"))).toEqual(
      [],
    );
  });

  it("Pegasus' sessions and its choice of paths read no clock, set no timer and do no IO", () => {
    const impure = /\bDate\.now\b|performance\.now|Math\.random|set(Timeout|Interval|Immediate)|from "node:/;
    expect(filesUsing("dataplane", impure).filter((path) => /\/pegasus\/(flows|peers)\//.test(path))).toEqual([]);
  });

  it("the agent's clock and timers are in host/clock.ts", () => {
    const clocks = /\bDate\.now\b|new Date\(\)|\bsetTimeout\(|\bsetInterval\(|performance\.now/;
    expect(filesUsing("agent", clocks)).toEqual(["packages/agent/src/base/host/clock.ts"]);
  });

  it("private Node APIs are used only in the files that decision 1 lists", () => {
    const internals = /[.]_(handle|parent|destroy)|emit[(]"listening"/;
    expect(PACKAGES.flatMap((name) => filesUsing(name, internals))).toEqual([
      "packages/agent/src/api/http/server.ts",
      "packages/dataplane/src/pegasus/link/node-internals.ts",
    ]);
  });

  it("the agent and the command do not use Math.random", () => {
    expect(["agent", "client", "cli"].flatMap((name) => filesUsing(name, /Math\.random/))).toEqual([]);
  });
});

const PACKAGES = ["core", "host", "team", "client", "controlplane", "agent", "dataplane", "cli"];

/** Returns the package's source files that match the pattern outside comments, as paths relative to the root. */
function filesUsing(name: string, pattern: RegExp): string[] {
  const folder = join(ROOT, "packages", name, "src");
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && entry.name.endsWith(".ts"))
    .map((entry) => join(entry.parentPath, entry.name))
    .filter((path) => pattern.test(readFileSync(path, "utf8").replaceAll(/\/\*[\s\S]*?\*\/|^\s*\/\/.*$/gm, "")))
    .map((path) => path.slice(ROOT.length + 1));
}

const TYPES = [
  "Address",
  "AnsweredHandshake",
  "Authored",
  "CallId",
  "Cidr",
  "Client",
  "ClientId",
  "ClientKey",
  "Clients",
  "ClusterId",
  "ClusterNode",
  "ClusterView",
  "CredentialBody",
  "Crypto",
  "CustomerId",
  "Decider",
  "DialId",
  "DigestGroup",
  "Effect",
  "Ending",
  "Equivocation",
  "Greeting",
  "HandshakeOptions",
  "Identity",
  "Input",
  "InviteTerms",
  "IpAddress",
  "JsonObject",
  "JsonValue",
  "KindDefinition",
  "License",
  "LicenseId",
  "LicenseProgress",
  "LicenseRoot",
  "LicenseState",
  "LicenseTerms",
  "LinkId",
  "LiveRecord",
  "Millis",
  "NewRecordHead",
  "NodeCryptoModule",
  "NodeFlags",
  "NodeOptions",
  "Notice",
  "Now",
  "OperatorKey",
  "OperatorKeyId",
  "OwnerId",
  "PeerBody",
  "PeerBookEntry",
  "PeerId",
  "PeerView",
  "PeersView",
  "ProvenPeer",
  "RecordBody",
  "RecordContent",
  "RecordKey",
  "RegistryHashes",
  "RegistryView",
  "Rejection",
  "RejectionCode",
  "Result",
  "RotationId",
  "Scope",
  "ServiceBody",
  "ServiceId",
  "SignedRecord",
  "Standing",
  "StartedHandshake",
  "Step",
  "Tombstone",
  "UnknownKinds",
  "Voucher",
];
