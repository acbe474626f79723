/** Lets a bundled CommonJS library run in an ES module, even after an application has bundled that module again. */
import { isBuiltin } from "node:module";
import type { Plugin } from "esbuild";

const NAMESPACE = "builtin";
/** The optional native addons of ws, which it requires in a `try` block. */
const ADDONS = ["bufferutil", "utf-8-validate"];

/** Replaces each `require` of one of Node's modules with `process.getBuiltinModule`, and leaves out native addons. */
export const builtinsPlugin: Plugin = {
  name: NAMESPACE,
  setup(build) {
    build.onResolve({ filter: /^[^.]/ }, ({ path, kind }) =>
      kind === "require-call" && (isBuiltin(path) || ADDONS.includes(path))
        ? { path, namespace: NAMESPACE }
        : undefined,
    );
    build.onLoad({ filter: /./, namespace: NAMESPACE }, ({ path }) => ({
      contents: isBuiltin(path)
        ? `module.exports = process.getBuiltinModule("${path}");`
        : `throw new Error("${path} is not part of this bundle");`,
    }));
  },
};
