/** Both ends report on a path between two sites. This file chooses the report that the map displays. Pure. */
import type { Report } from "@arctic/client";

type Link = Report["links"][number];

/** A link in the report of the peer `reporter_id`. */
export type Path = Link & { readonly reporter_id: string };

/**
 * The conditions in order of preference. Loss may be measured at only one end, and a link may have no
 * condition.
 */
const PREFERRED: readonly Link["condition"][] = ["lossy", "busy", "idle", "broken", undefined];

/** One path for each pair of sites, unless the two neither have nor need a path. */
export function pathsIn(reports: Iterable<Report>): Path[] {
  const pathByEnds = new Map<string, Path>();
  for (const { peer_id: reporter_id, links } of reports) {
    for (const link of links) {
      const ends = [reporter_id, link.peer_id].sort().join(" ");
      const other = pathByEnds.get(ends);
      if (other === undefined || PREFERRED.indexOf(link.condition) < PREFERRED.indexOf(other.condition))
        pathByEnds.set(ends, { ...link, reporter_id });
    }
  }
  return [...pathByEnds.values()].filter(({ state, condition }) => condition !== undefined || state !== "unreachable");
}

/** Returns the combined rate of both directions, in bits per second. */
export function totalRateOf({ rate_sent_bps = 0, rate_received_bps = 0 }: Link): number {
  return rate_sent_bps + rate_received_bps;
}
