import type { Overview as AgentOverview } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { Finding } from "../parts/finding.tsx";
import { Folded } from "../parts/folded.tsx";
import { Card } from "../parts/parts.tsx";
import { pathsIn } from "../state/paths.ts";
import type { State } from "../state/store.ts";
import { RecentChanges, RecentOutages } from "./last-day.tsx";
import { ClusterMap } from "./map.tsx";
import { NextStep } from "./next-step.tsx";
import { SiteGrid } from "./site-grid.tsx";
import { Tiles } from "./tiles.tsx";

const MAX_MAPPED_SITES = 12;

type Problem = AgentOverview["problems"][number];

export function Overview({ state }: { readonly state: State }) {
  const { problems, sites } = state.overview;
  const paths = pathsIn(state);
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
          <Folded items={problems}>{(some) => <Problems problems={some} />}</Folded>
        )}
      </Card>
      <div class="side-by-side">
        <RecentOutages state={state} />
        <RecentChanges state={state} />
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

function Problems({ problems }: { readonly problems: readonly Problem[] }) {
  return (
    <ul class="problems">
      {problems.map(({ subject, severity, ...words }) => (
        <li key={`${subject.id} ${words.text}`} class={severity}>
          <a href={pageOf(subject)}>{subject.name || "cluster"}</a>
          <Finding of={words} />
        </li>
      ))}
    </ul>
  );
}

/** The page that shows more about the subject of a problem. */
function pageOf({ type, id }: Problem["subject"]): string {
  const pageByType = {
    cluster: /^(server|domain):/.test(id) ? "#/names" : "#/peers",
    peer: `#/peers/${id}`,
    service: `#/services/${id}`,
    device: "#/devices",
    network: "#/access",
    rule: "#/access",
  };
  return pageByType[type];
}
