/** The page that lists the people who sign in, and shows the delegation and the state of its gateways. */
import type { Delegation, Person } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import { useReading } from "../api/readings.ts";
import { readPages, request } from "../api/request.ts";
import { effectsOf } from "../edit/effects.ts";
import { Confirm, type Question } from "../parts/confirm.tsx";
import { timeText } from "../parts/format.ts";
import { List } from "../parts/list.tsx";
import { Card, DescriptionList, Refusal, StateBadge } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { nameOf } from "../state/names.ts";
import { hasScope } from "../state/rights.ts";

export function PeoplePage({ state }: { readonly state: State }) {
  const { last: value, refusal } = useReading(["people"], () =>
    Promise.all([request("GET", "/v1/sign-in"), readPages("/v1/people", "people")]),
  );
  const [{ delegation } = {}, people = []] = value ?? [];
  return (
    <>
      <div class="page-head">
        <h1>People</h1>
      </div>
      <Refusal error={refusal} />
      {people.length > 0 && <People state={state} people={people} />}
      {value && people.length === 0 && (
        <p class="empty">
          {delegation
            ? "Nobody has signed in yet."
            : "To let people enrol their own devices, run arctic sign-in setup."}
        </p>
      )}
      {delegation && <Terms state={state} delegation={delegation} />}
    </>
  );
}

const groupsOf = ({ leases }: Person): string => [...new Set(leases.flatMap(({ groups }) => groups))].join(", ");

const leaseWord = ({ block, leases }: Person): string =>
  block ? "blocked" : leases.some(({ is_active }) => is_active) ? "active" : "ended";

function People({ state, people }: { readonly state: State; readonly people: readonly Person[] }) {
  const button = (one: Person) => <Confirm verb={one.block ? "Unblock" : "Block"} ask={() => blocking(one)} />;
  return (
    <List<Person>
      caption="People"
      rows={people.toSorted((a, b) => a.name.localeCompare(b.name))}
      keyOf={({ id }) => id}
      columns={[
        {
          head: "Name",
          text: ({ name, id }) => `${name} ${id}`,
          cell: ({ name, id }) => (
            <>
              {name}
              <small class="detail">{id.slice(0, 8)}</small>
            </>
          ),
        },
        { head: "Lease", cell: (one) => <Lease person={one} />, text: leaseWord, isState: true },
        { head: "Gateway", cell: ({ leases }) => leases.map(({ peer_id }) => nameOf(state.peers, peer_id)).join(", ") },
        { head: "Selector", cell: ({ selector }) => selector },
        { head: "Groups", cell: groupsOf },
        {
          head: "Devices",
          cell: (one) => <Devices person={one} />,
          text: ({ devices }) => devices.join(" "),
        },
        ...(hasScope(state, "access.write") ? [{ head: "Change", cell: button }] : []),
      ]}
    />
  );
}

function Lease({ person }: { readonly person: Person }) {
  const { block, leases } = person;
  const detail = block
    ? [`by ${block.changed_by_name ?? block.changed_by}`, block.description ?? []].flat().join(": ")
    : leases.map(({ is_active, ends_at }) => `${is_active ? "until " : ""}${timeText(ends_at)}`).join(", ");
  return (
    <>
      <StateBadge state={leaseWord(person)} />
      <small class="detail">{detail}</small>
    </>
  );
}

/** A blocked person's devices have no pages. */
function Devices({ person: { devices, block } }: { readonly person: Person }) {
  return (
    <>
      {devices.map((name) => (
        <div key={name}>{block ? name : <a href={`#/devices/show/${name}`}>{name}</a>}</div>
      ))}
    </>
  );
}

async function blocking({ id, name, block, devices }: Person): Promise<Question> {
  const count = countText(devices.length, "device");
  return {
    title: `${block ? "Unblock" : "Block"} ${name || id}?`,
    lines: [
      block ? `This lets ${count} in again.` : `This locks ${count} out. A new sign-in does not undo it.`,
      ...(block ? [] : await effectsOf([{ type: "block", name: id, value: {} }])),
    ],
    noteLabel: block ? undefined : "Reason (optional)",
    act: (description) =>
      request(block ? "DELETE" : "PUT", `/v1/people/${id}/block`, description === "" ? {} : { body: { description } }),
  };
}

function Terms({ state, delegation }: { readonly state: State; readonly delegation: Delegation }) {
  const { lease_seconds, max_age_seconds } = delegation;
  const lasting = (seconds: number) => (seconds % 3600 === 0 ? `${seconds / 3600} h` : `${seconds} s`);
  const groups = delegation.groups.map(({ group, claim, value }) =>
    claim ? `${group} (${claim}: ${value})` : `${group} (everybody)`,
  );
  return (
    <Card title="Sign-in">
      <DescriptionList
        rows={[
          ["Issuer", delegation.issuer],
          ["Client", delegation.client_id],
          ["Scopes", delegation.scopes.join(", ")],
          ["Groups", groups.join(", ")],
          ["Devices per person", delegation.devices_per_person],
          ["A lease lasts", lasting(lease_seconds)],
          ["A sign-in lasts", max_age_seconds ? lasting(max_age_seconds) : "without a limit"],
          ["Range", delegation.range],
          ...delegation.gateways.map(
            (one) => [`Gateway ${nameOf(state.peers, one.peer_id)}`, <Gateway key={one.peer_id} {...one} />] as const,
          ),
        ]}
      />
    </Card>
  );
}

function Gateway({ peer_id, url }: Delegation["gateways"][number]) {
  const read = () => request("GET", "/v1/sign-in/gateway", { peer: peer_id });
  const { value, refusal } = useReading(["sign-in", peer_id], read, { source: "remote" });
  const problems = value?.problems ?? [refusal?.message ?? []].flat();
  return (
    <>
      <div>{url}</div>
      <p class="hint">Redirect address: {url}/callback</p>
      {value && <p class="hint">{`Listens on port ${value.port ?? "none"}. Provider: ${value.provider}.`}</p>}
      <StateBadge state={value === undefined ? "unknown" : problems.length > 0 ? "failing" : "ok"} />
      {problems.map((text) => (
        <p key={text} class="reason">
          {text}
        </p>
      ))}
      {value?.has_secret === false && <p class="hint">It has no client secret.</p>}
    </>
  );
}
