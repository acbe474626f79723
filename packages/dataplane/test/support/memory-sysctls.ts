import type { Sysctls } from "../../src/base/linux/sysctl.ts";

/** Sysctls that are stored in an object. A sysctl exists only if the object has its key. */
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
