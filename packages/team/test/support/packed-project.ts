import { execFileSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";

const ROOT = fileURLToPath(new URL("../../../..", import.meta.url));
const PACKAGES = ["core", "host", "team"].map((name) => `--workspace=packages/${name}`);
/** The packages that a user or npm installs alongside Arctic's packages. */
const LIBRARIES = [
  "@noble/curves",
  "@noble/ed25519",
  "@noble/hashes",
  "@exodus/bytes",
  "@stablelib/chacha20poly1305",
  "@standard-schema/spec",
  "ulid",
  "zod",
];

/** A third-party project outside this repository. */
export interface PackedProject {
  readonly folder: string;
  write(name: string, text: string): string;
  remove(): void;
}

/**
 * Creates an empty project with the packages that `npm pack` produces. Their dependencies come from this repository,
 * so no registry is needed.
 */
export function createPackedProject(): PackedProject {
  const folder = mkdtempSync(join(tmpdir(), "arctic-project-"));
  const write = (name: string, text: string) => {
    writeFileSync(join(folder, name), text);
    return join(folder, name);
  };
  write("package.json", JSON.stringify({ type: "module" }));
  execFileSync("npm", ["pack", ...PACKAGES, `--pack-destination=${folder}`], { cwd: ROOT, stdio: "pipe" });
  for (const tarball of readdirSync(folder).filter((name) => name.endsWith(".tgz"))) {
    const target = join(folder, "node_modules/@arctic", tarball.replace(/^arctic-(\w+)-.*/, "$1"));
    mkdirSync(target, { recursive: true });
    execFileSync("tar", ["-xzf", join(folder, tarball), "-C", target, "--strip-components=1"]);
  }
  for (const name of LIBRARIES) {
    const target = join(folder, "node_modules", name);
    mkdirSync(join(target, ".."), { recursive: true });
    symlinkSync(join(ROOT, "node_modules", name), target);
  }
  return { folder, write, remove: () => rmSync(folder, { recursive: true, force: true, maxRetries: 3 }) };
}

/** Returns the programs (the `ts` code blocks) in one of the repository's documents. */
export function programsIn(path: string): readonly string[] {
  const text = readFileSync(join(ROOT, path), "utf8");
  return [...text.matchAll(/```ts\n(.*?)```/gs)].map(([, program = ""]) => program);
}
