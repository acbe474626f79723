import type { AccessVerdict, Network, Rule } from "@arctic/client";
import { request } from "../api/request.ts";
import { useAction } from "../api/use-action.ts";
import { PolicyButtons } from "../edit/policy.tsx";
import { timeText } from "../parts/format.ts";
import { List } from "../parts/list.tsx";
import { NameInput } from "../parts/name-input.tsx";
import { Card, type Column, Field, NAME_COLUMN, Refusal, StateBadge } from "../parts/parts.tsx";
import { hostNames, nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";
import type { State } from "../state/store.ts";
import { exceptColumn } from "./cell.tsx";
import { WhoReachesWhom } from "./matrix.tsx";

/** Shows the access matrix, and the networks and rules that produce it. */
export function AccessPage({ state }: { readonly state: State }) {
  const { networks, rules, peers } = state;
  const stateByNetwork = new Map(state.overview.networks.map((network) => [network.name, network.state]));
  const mayWrite = hasScope(state, "access.write");
  const buttons = mayWrite ? [{ head: "Change", cell: (item: Network | Rule) => <PolicyButtons item={item} /> }] : [];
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
            <Rules rules={rules} buttons={buttons} />
          </Card>
          <Card title="Networks">
            <List<Network>
              caption="Networks"
              rows={networks}
              keyOf={({ name }) => name}
              columns={[
                NAME_COLUMN,
                {
                  head: "Addresses",
                  cell: ({ cidr, as, own_address }) =>
                    as === undefined ? `${cidr}${own_address ? ", its own" : ""}` : `${cidr} as ${as}`,
                },
                { head: "Gateways", cell: ({ peer_ids }) => peer_ids.map((id) => nameOf(peers, id)).join(", ") },
                { head: "Groups", cell: ({ groups }) => groups.join(", "), isExtra: true },
                { head: "Masquerade", cell: ({ masquerade }) => (masquerade ? "yes" : ""), isExtra: true },
                {
                  head: "State",
                  cell: ({ name }) => <StateBadge state={stateByNetwork.get(name) ?? "unknown"} />,
                  text: ({ name }) => stateByNetwork.get(name),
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
  const { isRunning, result, refusal, run } = useAction<AccessVerdict>();
  const start = (event: Event): void => {
    event.preventDefault();
    const form = new FormData(event.currentTarget as HTMLFormElement);
    const typed = (name: string) => String(form.get(name)).trim();
    const query = { source: typed("source"), destination: typed("destination"), port: typed("port") };
    run(() => request("GET", `/v1/access/check?${new URLSearchParams(query)}`));
  };
  return (
    <form onSubmit={start}>
      <div class="fields">
        <Field label="Client">
          <NameInput names={hostNames(state)} name="source" required placeholder="10.2.0.7 or a name" />
        </Field>
        <Field label="Server">
          <NameInput names={hostNames(state)} name="destination" required placeholder="10.1.0.5 or a name" />
        </Field>
        <Field label="Protocol and port">
          <input name="port" required placeholder="tcp/443" />
        </Field>
      </div>
      <div class="actions">
        <button type="submit" disabled={isRunning}>
          Check
        </button>
      </div>
      <Refusal error={refusal} />
      <p class="verdict" aria-live="polite">
        {result?.reason}
      </p>
    </form>
  );
}

function Rules({ rules, buttons }: { readonly rules: readonly Rule[]; readonly buttons: readonly Column<Rule>[] }) {
  if (rules.length === 0)
    return (
      <p class="empty">
        No rule allows anything yet. Add one with <code>arctic access allow</code>.
      </p>
    );
  return (
    <List<Rule>
      caption="Rules"
      rows={rules}
      keyOf={({ name }) => name}
      columns={[
        NAME_COLUMN,
        { head: "From", cell: ({ from }) => from.join(", ") },
        { head: "To", cell: ({ to }) => to.join(", ") },
        ...exceptColumn(rules),
        {
          head: "Ports",
          cell: ({ ports, proxy }) => `${ports?.join(", ") ?? "all"}${proxy === false ? " (no proxy)" : ""}`,
        },
        ...(rules.some(({ expires_at }) => expires_at !== undefined)
          ? [{ head: "Expires", cell: expiryText, sortKey: (rule: Rule) => rule.expires_at }]
          : []),
        ...buttons,
      ]}
    />
  );
}

function expiryText({ is_expired, expires_at }: Rule): string | undefined {
  return is_expired ? "expired" : expires_at && timeText(expires_at);
}
