import { ensureDebianPackages } from "./debian.mjs";
import { exclusively } from "./exclusive.mjs";
import { ensureModules } from "./modules.mjs";
import { ensureBuilt } from "./packages.mjs";
import { Failure } from "./progress.mjs";

/**
 * Prepares this checkout with only git, Node 26 and npm. Installs the dependencies, the pinned Node and the Debian
 * packages in `debian`, and builds the packages unless `build` is false. Does only the missing steps.
 */
export async function setup({ debian = [], build = true, types = true } = {}) {
  if (Number(process.versions.node.split(".")[0]) < 26) {
    throw new Failure(
      `Arctic's scripts need Node 26 or newer; this is ${process.version}. Install a newer Node and start again.`,
    );
  }
  await exclusively(async () => {
    await ensureDebianPackages(debian);
    await ensureModules();
    if (build) await ensureBuilt({ types });
  });
}
