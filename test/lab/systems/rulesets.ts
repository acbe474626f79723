import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "../command.ts";
import { ensureImage } from "../image.ts";

const GOLDEN = join(import.meta.dirname, "../../../packages/dataplane/test/unit/golden/*.nft");

/** Checks the golden rulesets with the nft of the lab's Debian release, outside a user namespace. */
export async function expectRulesetsAccepted(): Promise<void> {
  const root = await ensureImage("container");
  const paths = globSync(GOLDEN);
  if (paths.length === 0) throw new Error(`nothing matches ${GOLDEN}`);
  for (const path of paths)
    await must("unshare", ["--net", "chroot", root, "nft", "--check", readFileSync(path, "utf8")]);
}
