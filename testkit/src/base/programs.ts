import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

const SOURCES = {
  arctic: new URL("../../../packages/cli/src/main.ts", import.meta.url),
  "arctic-agent": new URL("../../../packages/agent/src/main.ts", import.meta.url),
  "arctic-dataplane": new URL("../../../packages/dataplane/src/main.ts", import.meta.url),
};
const BUILT = {
  arctic: new URL("../../../packages/cli/bin/arctic.js", import.meta.url),
  "arctic-agent": new URL("../../../packages/agent/dist/main.js", import.meta.url),
  "arctic-dataplane": new URL("../../../packages/dataplane/dist/main.js", import.meta.url),
};

/** The environment of a program under test, besides its settings. */
export function baseEnvironment(): Record<string, string> {
  const { PATH = "", NODE_COMPILE_CACHE } = process.env;
  return NODE_COMPILE_CACHE === undefined ? { PATH } : { PATH, NODE_COMPILE_CACHE };
}

/**
 * The arguments with which Node runs one of our programs. `npm test` sets ARCTIC_TEST_BUILT=1 and so tests the built
 * programs. Without it, the sources run.
 */
export function programArguments(name: keyof typeof SOURCES): string[] {
  if (process.env.ARCTIC_TEST_BUILT !== "1") return ["--conditions=arctic-source", fileURLToPath(SOURCES[name])];
  return withNodeOptions(fileURLToPath(BUILT[name]));
}

/** Returns the Node options from a built program's shebang line, followed by the program's path. */
export function withNodeOptions(file: string): string[] {
  const [, options = ""] = /^#!.*\bnode\b ?(.*)/.exec(readFileSync(file, "utf8")) ?? [];
  return [...options.split(" ").filter((option) => option !== ""), file];
}

const CHECKOUT = fileURLToPath(new URL("../../../", import.meta.url));

/**
 * Wraps a command line so that it runs as another user. That user may have no access to the checkout, so the command
 * gets a private mount of the checkout.
 */
export function asUser(user: number | undefined, argv: readonly string[]): string[] {
  if (user === undefined) return [...argv];
  const mounted = ["unshare", "--mount", "sh", "-c", 'mount --bind "$0" /mnt && cd /mnt && exec "$@"', CHECKOUT];
  const dropped = ["setpriv", `--reuid=${user}`, `--regid=${user}`, "--clear-groups"];
  return [...mounted, ...dropped, ...argv.map((word) => word.replace(CHECKOUT, "/mnt/"))];
}

/** The built release that `npm run upgrade` and `npm run bench` have prepared. */
export function releaseCheckout(): string {
  const folder = process.env.ARCTIC_RELEASE_CHECKOUT;
  if (folder === undefined) throw new Error("no release is built: start this by its npm script");
  return folder;
}
