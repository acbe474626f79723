import { chmodSync, mkdirSync, mkdtempSync } from "node:fs";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { removeLeftoverHosts } from "./leftover-hosts.mjs";
import { note } from "./progress.mjs";

/** Sets the environment for tests of the built programs. Their temporary files go below one folder, which is removed afterwards. */
export async function withTestFolder(work) {
  const folder = mkdtempSync(join(tmpdir(), "arctic-test-"));
  process.env.TMPDIR = folder;
  process.env.ARCTIC_TEST_BUILT = "1";
  // Some programs run as another user, who must be able to reach a folder in here.
  chmodSync(folder, 0o711);
  // Share a compile cache, because the tests start the same programs hundreds of times, as several users.
  process.env.NODE_COMPILE_CACHE = join(folder, "code");
  mkdirSync(process.env.NODE_COMPILE_CACHE);
  chmodSync(process.env.NODE_COMPILE_CACHE, 0o1777);
  try {
    return await work(folder);
  } finally {
    await removeLeftoverHosts(folder);
    await rm(folder, { recursive: true, force: true, maxRetries: 3 }).catch((cause) =>
      note(`${folder} stays: ${cause.message}`),
    );
  }
}
