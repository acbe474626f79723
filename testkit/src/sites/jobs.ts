/** Runs jobs side by side, each in sites of its own, and removes the sites afterwards or on a signal. */
import { withCleanup } from "../base/cleanup.ts";
import { GATEWAYS, killProcesses, makeSites, type Sites } from "./sites.ts";

/** Creates sites that exist until the job ends. */
export type NewSites = typeof makeSites;

export async function inParallel<Job>(
  jobs: readonly Job[],
  lanes: number,
  play: (job: Job, newSites: NewSites) => Promise<void>,
): Promise<void> {
  const waiting = [...jobs];
  const open = new Set<Sites>();
  const work = async (): Promise<void> => {
    for (let job = waiting.shift(); job !== undefined; job = waiting.shift()) {
      const own: Sites[] = [];
      await play(job, async (pairs, others) => {
        const sites = await makeSites(pairs, others);
        open.add(sites);
        own.push(sites);
        return sites;
      });
      for (const sites of own) {
        await destroy(sites);
        open.delete(sites);
      }
    }
  };
  const cleanUp = async (): Promise<void> => {
    waiting.length = 0;
    await Promise.all([...open].map(destroy));
  };
  await withCleanup(cleanUp, () => Promise.all(Array.from({ length: lanes }, work)));
}

/** Like `Promise.all`, but lets all work end before it throws, so that nothing starts during the clean-up. */
export async function allOrThrow<T>(work: readonly T[]): Promise<Awaited<T>[]> {
  await Promise.allSettled(work);
  return Promise.all(work);
}

async function destroy(sites: Sites): Promise<void> {
  for (const gateway of GATEWAYS) await killProcesses(sites, gateway);
  await sites.destroy();
}
