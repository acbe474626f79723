/**
 * Defers loading modules that most runs of a program never use. Loading them would be a large part of a short
 * command's run time.
 */
import { createRequire } from "node:module";
import type { Plugin } from "esbuild";

const NAMESPACE = "on-first-use";

/**
 * Replaces each required module with a stub that loads the module when the program first reads one of its exports.
 * @param names CommonJS modules that export an object, not a function
 */
export function onFirstUsePlugin(names: readonly string[]): Plugin {
  return {
    name: NAMESPACE,
    setup(build) {
      build.onResolve({ filter: new RegExp(`^(${names.join("|")})$`) }, ({ path, kind, namespace, resolveDir }) =>
        kind !== "require-call" || namespace === NAMESPACE
          ? undefined
          : { path, namespace: NAMESPACE, pluginData: resolveDir },
      );
      build.onLoad({ filter: /./, namespace: NAMESPACE }, ({ path, pluginData: resolveDir }) => {
        const exported = Object.keys(createRequire(`${resolveDir}/`)(path));
        const get = `() => (loaded ??= require("${path}"))[name]`;
        const contents = `let loaded;
          for (const name of ${JSON.stringify(exported)}) Object.defineProperty(exports, name, { enumerable: true, get: ${get} });`;
        return { contents, resolveDir };
      });
    },
  };
}
