import { spawnSync } from "node:child_process";
import { ensureDebianPackages } from "./debian.mjs";
import { exclusively } from "./exclusive.mjs";
import { ensureModules } from "./modules.mjs";
import { ensureBuilt } from "./packages.mjs";
import { pinnedNode } from "./pinned-node.mjs";
import { Failure } from "./progress.mjs";

/**
 * Prepares this checkout with only git, Node 20 and npm. Installs the dependencies, the pinned Node and the Debian
 * packages in `debian`, and builds the packages unless `build` is false. Does only the missing steps.
 */
export async function setup({ debian = [], build = true, types = true } = {}) {
  if (Number(process.versions.node.split(".")[0]) < 20) {
    throw new Failure(
      `Arctic's scripts need Node 20 or newer; this is ${process.version}. Install a newer Node and start again.`,
    );
  }
  await exclusively(async () => {
    await ensureDebianPackages(debian);
    await ensureModules();
    checkRuntime();
    if (build) await ensureBuilt({ types });
  });
}

/** Running TypeScript sources and node:sqlite need Node 22.18 or newer. */
function checkRuntime() {
  const path = pinnedNode();
  const version = spawnSync(path, ["--version"], { encoding: "utf8" }).stdout?.trim() ?? "";
  const [major = 0, minor = 0] = version.replace("v", "").split(".").map(Number);
  if (major > 22 || (major === 22 && minor >= 18)) return;
  throw new Failure(
    `The lock file has no Node for this machine (${process.platform} ${process.arch}) and ${path} is ${version || "not usable"}. ` +
      "Put Node 24 first on PATH and start again.",
  );
}
