import { countText } from "@arctic/client/portable";
import { Problems } from "../parts/finding.tsx";
import { Card } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { pathsIn } from "../state/paths.ts";
import { useReports } from "../state/reports.ts";
import { RecentChanges, RecentOutages } from "./last-day.tsx";
import { ClusterMap } from "./map.tsx";
import { NextStep } from "./next-step.tsx";
import { SiteGrid } from "./site-grid.tsx";
import { Tiles } from "./tiles.tsx";

const MAX_MAPPED_SITES = 12;

export function Overview({ state }: { readonly state: State }) {
  const { problems, sites } = state.overview;
  const paths = pathsIn(useReports(state.peers));
  return (
    <>
      <h1 class="unseen">Overview</h1>
      <Tiles state={state} paths={paths} />
      <NextStep state={state} />
      <Card title={problems.length === 0 ? "Nothing is wrong" : countText(problems.length, "problem")}>
        {problems.length === 0 ? (
          <p class="empty">
            No peer reports a problem. <code>arctic doctor</code> also checks the hosts.
          </p>
        ) : (
          <Problems problems={problems} />
        )}
      </Card>
      <div class="side-by-side">
        <RecentOutages state={state} />
        <RecentChanges />
      </div>
      <Card title="Sites">
        {sites.length > MAX_MAPPED_SITES ? (
          <SiteGrid sites={sites} paths={paths} />
        ) : (
          <ClusterMap sites={sites} paths={paths} />
        )}
      </Card>
    </>
  );
}
