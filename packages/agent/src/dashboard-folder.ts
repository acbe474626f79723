import { existsSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** The folder of the built dashboard: next to the built agent, or in its own package if the sources run. */
export function dashboardFolder(): string {
  const folders = ["./dashboard/", "../../dashboard/dist/"].map((path) =>
    fileURLToPath(new URL(path, import.meta.url)),
  );
  return folders.find(existsSync) ?? "";
}
