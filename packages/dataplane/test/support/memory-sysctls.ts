import type { Sysctls } from "../../src/linux/sysctl.ts";

/** Settings in an object. Only its keys exist. */
export function memorySysctls(values: Record<string, string>): Sysctls & { readonly values: Record<string, string> } {
  return {
    values,
    read: async (path) => values[path],
    write: async (path, value) => {
      if (!(path in values)) throw Object.assign(new Error(`no setting ${path}`), { code: "ENOENT" });
      values[path] = value;
    },
  };
}
