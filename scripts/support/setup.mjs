import { ensureDebianPackages } from "./debian.mjs";
import { exclusively } from "./exclusive.mjs";
import { ensureModules } from "./modules.mjs";
import { ensureBuilt } from "./packages.mjs";

/**
 * Prepares this checkout with only git, Node 26 and npm. Installs the dependencies, the pinned Node and the Debian
 * packages in `debian`, and builds the packages unless `build` is false. Does only the missing steps.
 */
export async function setup({ debian = [], build = true, types = true } = {}) {
  await exclusively(async () => {
    await ensureDebianPackages(debian);
    await ensureModules();
    if (build) await ensureBuilt({ types });
  });
}
