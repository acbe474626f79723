/** Judges a site that has just been restored, and opens it if no member can. */
import { CARETAKER, type Cluster } from "./cluster.ts";
import { Violation } from "./judge.ts";
import type { Site } from "./site.ts";
import { forgetSpentTokens } from "./tokens.ts";

/** Waits for a member's answer. Without a member, the site must admit no key and no credential until root accepts the backup. */
export async function openRestored(cluster: Cluster, site: Site, log: string[]): Promise<void> {
  // A backup's refresh tokens may have been used since, which the gateway cannot know.
  if (site === cluster.hq) forgetSpentTokens();
  const isHeld = async (): Promise<boolean> =>
    (await site.client.getPeer(site.peerId)).faults?.some(({ code }) => code === "removals_lost") === true;
  if (cluster.running.length > 1) {
    await cluster.converge();
    if (await cluster.waitUntil(async () => !(await isHeld()))) return;
  }
  await cluster.waitUntil(() => site.admittedKeys !== undefined);
  if (site.admittedKeys?.length !== 0) throw new Violation("a restored gateway admits its backup's keys", site.name);
  const dismissal = "conflicts dismiss lost-removals";
  if ((await cluster.run(CARETAKER, site, dismissal)).error !== "CONFLICT")
    throw new Violation("a restored host obeys its backup's credentials", site.name);
  if (!(await isHeld())) throw new Violation("a closed host does not say why", site.name);
  log.push(`root at ${site.name}: arctic ${dismissal}`);
  const line = `${dismissal} --recovery-token-file ${site.name}/recovery.token`;
  const { error, stderr } = await cluster.run(CARETAKER, site, line, site.localUrl);
  if (error !== undefined) throw new Error(`root cannot open ${site.name}: ${stderr}`);
}
