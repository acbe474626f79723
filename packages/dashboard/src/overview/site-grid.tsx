/** Shows many sites, which a map could not label. */
import type { Overview } from "@arctic/client";
import { rateText } from "@arctic/client/portable";
import { siteState } from "@arctic/controlplane";
import { millisText } from "../parts/format.ts";
import { type Path, totalRateOf } from "../state/paths.ts";

type SiteSummary = Overview["sites"][number];

const TONES = { down: "bad", lossy: "warn", unknown: "calm", up: "good" } as const;
const WORST_FIRST = Object.keys(TONES);

/** Lists the sites, the worst first. A healthy site shows its traffic or, if it is idle, its round trip. */
export function SiteGrid({
  sites,
  paths,
}: {
  readonly sites: readonly SiteSummary[];
  readonly paths: readonly Path[];
}) {
  const pathsByReporter = Map.groupBy(paths, ({ reporter_id }) => reporter_id);
  const pathsByPeer = Map.groupBy(paths, ({ peer_id }): string => peer_id);
  const items = sites.map((site) => {
    const own = [...(pathsByReporter.get(site.id) ?? []), ...(pathsByPeer.get(site.id) ?? [])];
    const used = own.filter(({ condition }) => condition === "busy" || condition === "lossy");
    // A hub is not lossy because one of its branches is.
    const isLossy = used.length > 0 && used.every(({ condition }) => condition === "lossy");
    const state = siteState(site) === "up" && isLossy ? ("lossy" as const) : siteState(site);
    const rate = own.reduce((total, path) => total + totalRateOf(path), 0);
    const idle = site.rtt_ms === undefined ? "up" : millisText(site.rtt_ms);
    return { site, state, note: state !== "up" ? state : rate > 0 ? rateText(rate) : idle };
  });
  items.sort(
    (a, b) =>
      WORST_FIRST.indexOf(a.state) - WORST_FIRST.indexOf(b.state) ||
      a.site.name.localeCompare(b.site.name, undefined, { numeric: true }),
  );
  return (
    <ul class="site-grid">
      {items.map(({ site, state, note }) => (
        <li key={site.id}>
          <a class={TONES[state]} href={`#/peers/${site.id}`}>
            <span class={`state ${TONES[state]}`}>{site.name || site.id}</span> <small>{note}</small>
          </a>
        </li>
      ))}
    </ul>
  );
}
