/** The page for one network, as in `arctic networks get`. */
import type { Network } from "@arctic/client";
import { accessIn, DEVICE_RANGE, routerDestinations, rulesOfNetwork, stateOf } from "@arctic/controlplane";
import { useMemo } from "preact/hooks";
import { useReading } from "../api/readings.ts";
import { request } from "../api/request.ts";
import { PolicyButtons } from "../edit/policy.tsx";
import { Problems } from "../parts/finding.tsx";
import { Lines } from "../parts/folded.tsx";
import { timeText } from "../parts/format.ts";
import { Card, DescriptionList, Missing, StateBadge } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import { Rules } from "./rules.tsx";

/** Returns a function that gives a network's state, as `status` has it. */
export function networkWord({ overview }: State): (network: Network) => string {
  const stateByName = new Map(overview.networks.map(({ name, state }) => [name, state]));
  return ({ name }) => stateByName.get(name) ?? "unknown";
}

export function NetworkPage({ state, name }: { readonly state: State; readonly name: string }) {
  const { networks, rules, servers } = state;
  const network = networks.find((one) => one.name === name);
  const applying = useMemo(() => rulesOfNetwork(name, state), [name, networks, rules, servers]);
  if (network === undefined) return <Missing subject={`The network ${name}`} />;
  return (
    <>
      <div class="page-head">
        <h1>{name}</h1>
        {hasScope(state, "access.write") && <PolicyButtons type="network" item={network} />}
      </div>
      <Card title="State" side={<StateBadge state={networkWord(state)(network)} />}>
        <DescriptionList
          rows={[
            ["First name", network.first_name],
            ["Description", network.description],
            ["Addresses", `${network.cidr}${network.own_address ? ", the gateway's own" : ""}`],
            ["Known to others as", network.as],
            ["Gateways", network.peer_ids.map((id) => nameOf(state.peers, id)).join(", ")],
            ["Groups", network.groups.join(", ")],
            ["Masquerade", network.masquerade ? "yes" : "no"],
            ["Changed", `${timeText(network.changed_at)} by ${network.changed_by}`],
          ]}
        />
        {network.problem !== undefined && <p class="reason">{network.problem}</p>}
        <Problems
          problems={state.overview.problems.filter(({ subject }) => subject.type === "network" && subject.id === name)}
        />
      </Card>
      {network.route_via !== undefined && <RouterRoutes state={state} name={name} via={network.route_via} />}
      <Card title="Rules">
        <Rules state={state} rules={applying} />
      </Card>
    </>
  );
}

function RouterRoutes({ state, name, via }: { readonly state: State; readonly name: string; readonly via: string }) {
  const { networks, rules, devices, servers, access } = state;
  const { value: range } = useReading(
    ["device-range"],
    async () => (await request("GET", "/v1/devices?limit=1")).range,
  );
  const destinations = useMemo(
    () => routerDestinations(name, accessIn(stateOf({ networks, rules, devices, servers }, access), Date.now())),
    [networks, rules, devices, servers, access],
  );
  if (destinations.length === 0) return null;
  return (
    <Card title="The LAN's router needs these routes">
      <Lines lines={[destinations.map((cidr) => `${cidr === DEVICE_RANGE ? (range ?? cidr) : cidr} via ${via}`)]} />
    </Card>
  );
}
