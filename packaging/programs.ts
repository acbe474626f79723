import { chmodSync, copyFileSync, cpSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build, type Plugin } from "esbuild";
import { root } from "./release.ts";
import type { Runtime } from "./runtime.ts";

/** Where the programs are installed on a host. */
export const LIBRARY = "/usr/lib/arctic";
/** SELinux on Fedora and RHEL lets a service's Node compile code only if Node lies in a `bin` folder. */
const NODE = "bin/node";
const LAUNCHER = "main.js";

/** The entry file of each program, relative to `LIBRARY`. */
export const programs = {
  arctic: "cli/bin/arctic.js",
  "arctic-agent": "agent/dist/main.js",
  "arctic-dataplane": "dataplane/dist/main.js",
} as const;

/** Writes the three programs into `library`, with bundled dependencies and the Node that runs them. */
export async function writePrograms(library: string, runtime: Runtime): Promise<void> {
  for (const name of ["cli", "agent", "dataplane"]) {
    mkdirSync(join(library, name, "dist"), { recursive: true });
    copyFileSync(packageFile(name, "package.json"), join(library, name, "package.json"));
  }
  mkdirSync(join(library, "bin"), { recursive: true });
  copyFileSync(runtime.node, join(library, NODE));
  chmodSync(join(library, NODE), 0o755);

  // The CLI's build already bundles its dependencies.
  cpSync(packageFile("cli", "dist"), join(library, "cli", "dist"), { recursive: true });
  cpSync(packageFile("cli", "bin"), join(library, "cli", "bin"), { recursive: true });
  for (const name of ["agent", "dataplane"])
    copyFileSync(packageFile(name, `dist/${LAUNCHER}`), join(library, name, "dist", LAUNCHER));
  cpSync(packageFile("agent", "dist/dashboard"), join(library, "agent", "dist", "dashboard"), { recursive: true });
  await bundle("agent", ["program.cjs"], "cjs", library, runtime);
  const isEntry = (file: string) => /^(?!chunk-|index\.).*\.js$/.test(file) && file !== LAUNCHER;
  await bundle("dataplane", readdirSync(packageFile("dataplane", "dist")).filter(isEntry), "esm", library, runtime);
  for (const file of Object.values(programs)) useOwnNode(join(library, file));
}

function packageFile(name: string, path: string): string {
  return join(root, "packages", name, path);
}

async function bundle(name: string, files: string[], format: "cjs" | "esm", library: string, runtime: Runtime) {
  await build({
    entryPoints: files.map((file) => packageFile(name, `dist/${file}`)),
    outdir: join(library, name, "dist"),
    outExtension: { ".js": format === "cjs" ? ".cjs" : ".js" },
    bundle: true,
    format,
    platform: "node",
    target: "node26",
    logLevel: "error",
    // Bundled CommonJS libraries call `require`, which ES modules lack. The file itself may import
    // `createRequire` already.
    ...(format === "esm"
      ? {
          banner: {
            js: 'import { createRequire as requireFrom } from "node:module"; const require = requireFrom(import.meta.url);',
          },
        }
      : {}),
    loader: { ".node": "copy" },
    assetNames: "koffi",
    plugins: [koffiFor(runtime)],
  });
}

/** Makes Koffi load the native binary that is packed beside the program, instead of searching for one. */
function koffiFor({ koffi }: Runtime): Plugin {
  return {
    name: "koffi-binary",
    setup(build) {
      build.onResolve({ filter: /^koffi$/ }, () => ({ path: koffi, namespace: "koffi" }));
      build.onLoad({ filter: /.*/, namespace: "koffi" }, ({ path }) => ({
        contents: `module.exports = require(${JSON.stringify(path)});`,
        resolveDir: "/",
      }));
    },
  };
}

/** Changes a program's shebang line so that it starts the packaged Node. */
function useOwnNode(path: string): void {
  const text = readFileSync(path, "utf8");
  const own = text.replace(/^#!\/usr\/bin\/env (-S )?node/, `#!/usr/bin/env -S ${LIBRARY}/${NODE}`);
  if (own === text) throw new Error(`${path} does not begin with #!/usr/bin/env node`);
  writeFileSync(path, own);
  chmodSync(path, 0o755);
}
