import { readFileSync } from "node:fs";
import { join } from "node:path";
import { NOTICES, noticeOf, SEPARATOR } from "./bundle/notices.ts";
import { release, root } from "./release.ts";
import type { Runtime } from "./runtime.ts";

/** Debian's `copyright` file: Arctic's license, and the texts of everything else that the package contains. */
export function licenseText({ nodeLicense }: Runtime): string {
  const bundled = ["cli", "agent", "dashboard", "dataplane"].flatMap((name) =>
    readFileSync(join(root, "packages", name, "dist", NOTICES), "utf8").split(SEPARATOR),
  );
  return [
    `Arctic ${release.version} is under the Apache License, version 2.0:`,
    readFileSync(join(root, "LICENSE"), "utf8"),
    "This package also contains Node.js and these libraries, each under its own license.",
    ...new Set([...bundled, noticeOf(join(root, "node_modules/koffi"))].sort()),
    `Node.js\n\n${readFileSync(nodeLicense, "utf8")}`,
  ].join(SEPARATOR);
}
