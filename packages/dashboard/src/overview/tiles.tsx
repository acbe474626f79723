import { countText, rateText } from "@arctic/client/portable";
import { siteState } from "@arctic/controlplane";
import { useReading } from "../api/readings.ts";
import { request } from "../api/request.ts";
import { useDeviceStates } from "../devices/states.tsx";
import { StateBadge } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { type Path, totalRateOf } from "../state/paths.ts";
import { hasScope } from "../state/rights.ts";

export function Tiles({ state, paths }: { readonly state: State; readonly paths: readonly Path[] }) {
  const { rules } = state;
  const { value: license } = useReading(["license"], () => request("GET", "/v1/license"));
  const { sites, networks, services } = state.overview;
  const mayRead = hasScope(state, "access.read");
  const absent = (["down", "unknown"] as const).flatMap((wanted) => {
    const count = sites.filter((site) => siteState(site) === wanted).length;
    return count === 0 ? [] : `${count} ${wanted}`;
  });
  const faulty = services.filter((service) => service.state === "inactive" || service.state === "degraded").length;
  const rate = paths.reduce((total, path) => total + totalRateOf(path), 0);
  const flows = paths.reduce((total, path) => total + path.flows_open, 0);
  return (
    <ul class="tiles">
      <Tile
        href="#/peers"
        name={sites.length === 1 ? "site" : "sites"}
        value={sites.length}
        note={absent.join(", ") || "all up"}
        isBad={absent.length > 0}
      />
      {mayRead && (
        <>
          <DevicesTile state={state} />
          <PeopleTile state={state} />
          <Tile
            href="#/access"
            name={networks.length === 1 ? "network" : "networks"}
            value={networks.length}
            note={countText(rules.length, "rule")}
          />
        </>
      )}
      {services.length > 0 && (
        <Tile
          href="#/services"
          name={services.length === 1 ? "service" : "services"}
          value={services.length}
          note={faulty === 0 ? "none failing" : `${faulty} failing`}
          isBad={faulty > 0}
        />
      )}
      <Tile
        href={mayRead ? "#/traffic" : "#/peers"}
        name="between sites"
        value={rateText(rate)}
        note={countText(flows, "open connection")}
      />
      {license !== undefined && license.state !== "valid" && (
        <li class="tile">
          <strong>
            <StateBadge state={license.state} />
          </strong>
          <span>license</span>
          <small>{license.days_left < 0 ? "expired" : `${countText(license.days_left, "day")} left`}</small>
        </li>
      )}
    </ul>
  );
}

function DevicesTile({ state: { devices } }: { readonly state: State }) {
  const states = [...useDeviceStates().stateByName.values()];
  const countOf = (wanted: string): number => states.filter(({ code }) => code === wanted).length;
  const unknown = countOf("unknown") === 0 ? "" : `, ${countOf("unknown")} unknown`;
  const note = states.length === 0 ? "" : `${countOf("connected")} connected${unknown}`;
  return (
    <Tile
      href="#/devices"
      name={devices.length === 1 ? "device" : "devices"}
      value={devices.length}
      note={devices.length === 0 ? "none added yet" : note}
    />
  );
}

function PeopleTile({ state: { devices } }: { readonly state: State }) {
  const { value } = useReading(["sign-in"], () => request("GET", "/v1/sign-in"));
  const leased = new Set(devices.flatMap(({ person }) => (person?.has_lease ? person.id : [])));
  const note = value?.delegation === undefined ? "sign-in is not set up" : `${leased.size} signed in`;
  return (
    <Tile
      href="#/people"
      name={value?.people_count === 1 ? "person" : "people"}
      value={value?.people_count ?? "–"}
      note={value === undefined ? "" : note}
    />
  );
}

function Tile(props: { href: string; name: string; value: string | number; note: string; isBad?: boolean }) {
  return (
    <li>
      <a class="tile" href={props.href}>
        <strong>{props.value.toLocaleString("en")}</strong>
        <span>{props.name}</span>
        <small class={props.isBad === true ? "bad" : undefined}>{props.note}</small>
      </a>
    </li>
  );
}
