import type { Network } from "@arctic/client";
import { request } from "../api/request.ts";
import { PolicyButtons } from "../edit/policy.tsx";
import { readOnePort } from "../form/ports.ts";
import { SearchForm } from "../form/search-form.tsx";
import type { TypedForm } from "../form/typed-form.ts";
import { Lines } from "../parts/folded.tsx";
import { List } from "../parts/list.tsx";
import { Card, NAME_COLUMN, Named, StateBadge } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { hostNames, nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import { WhoReachesWhom } from "./matrix.tsx";
import { networkWord } from "./network.tsx";
import { Rules } from "./rules.tsx";

/** Shows the access matrix, and the networks and rules that produce it. */
export function AccessPage({ state }: { readonly state: State }) {
  const { networks, rules, peers } = state;
  const unruled = state.services.flatMap(({ opens }) => (opens.length === 0 ? [] : [opens]));
  const wordOf = networkWord(state);
  const mayWrite = hasScope(state, "access.write");
  const buttons = mayWrite
    ? [{ head: "Change", cell: (item: Network) => <PolicyButtons type="network" item={item} /> }]
    : [];
  return (
    <>
      <div class="page-head">
        <h1>Access</h1>
        {mayWrite && (
          <div class="actions">
            <a class="button" href="#/access/network">
              New network
            </a>
            <a class="button" href="#/access/rule">
              New rule
            </a>
          </div>
        )}
      </div>
      {networks.length === 0 && state.devices.length === 0 ? (
        <p class="empty">
          There are no networks yet. Add each site's LAN with New network, or with <code>arctic networks add</code>.
        </p>
      ) : (
        <>
          <WhoReachesWhom state={state} />
          <Card title="Check a connection">
            <Check state={state} />
          </Card>
          <Card title="Rules">
            <Rules state={state} rules={rules} />
          </Card>
          {unruled.length > 0 && (
            <Card title="Open without a rule">
              <Lines lines={unruled} />
            </Card>
          )}
          <Card title="Networks">
            <List<Network>
              caption="Networks"
              rows={networks}
              keyOf={({ name }) => name}
              columns={[
                { ...NAME_COLUMN, cell: (network) => <Named item={network} page={`#/access/show/${network.name}`} /> },
                {
                  head: "Addresses",
                  cell: ({ cidr, as, own_address }) =>
                    as === undefined ? `${cidr}${own_address ? ", its own" : ""}` : `${cidr} as ${as}`,
                },
                { head: "Gateways", cell: ({ peer_ids }) => peer_ids.map((id) => nameOf(peers, id)).join(", ") },
                { head: "Groups", cell: ({ groups }) => groups.join(", ") },
                { head: "Masquerade", cell: ({ masquerade }) => (masquerade ? "yes" : "") },
                {
                  head: "State",
                  cell: (network) => <StateBadge state={wordOf(network)} />,
                  text: wordOf,
                  isState: true,
                },
                ...buttons,
              ]}
            />
          </Card>
        </>
      )}
    </>
  );
}

/** Checks a connection, as `arctic access check` does. The agent validates the values, so they are sent as typed. */
function Check({ state }: { readonly state: State }) {
  const names = hostNames(state);
  const fields = [
    { label: "Client", path: "source", names, isRequired: true, placeholder: "10.2.0.7 or a name" },
    { label: "Server", path: "destination", names, isRequired: true, placeholder: "10.1.0.5 or a name" },
    { label: "Port", path: "port", isRequired: true, placeholder: "443, udp/53 or ping" },
  ];
  const ask = (form: TypedForm) => {
    const query = {
      source: form.text("Client"),
      destination: form.text("Server"),
      port: form.one("Port", readOnePort),
    };
    return request("GET", `/v1/access/check?${new URLSearchParams(query)}`);
  };
  return (
    <SearchForm verb="Check" fields={fields} isLive ask={ask}>
      {({ reason }) => <p class="verdict">{reason}</p>}
    </SearchForm>
  );
}
