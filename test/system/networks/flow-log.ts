/**
 * Compares the gateways' flow logs with what the probes saw. The probes are sent anew while the gateways work, so no
 * documented gap of the log (docs/reference/measurements.md) can excuse a missing flow.
 */
import type { FlowsView, MergedFlow } from "@arctic/client/portable";
import type { Cluster } from "./cluster.ts";
import { inquiryOf, type Situation } from "./judge.ts";
import type { Gateway } from "./model/layout.ts";
import { activeGateway } from "./model/state.ts";
import { type Outcome, type Outcomes, type Probe, prefixOf } from "./probes.ts";

/** A probe's flow, which a gateway's log must list as answered if Arctic carried it, but not if the rules refused it. */
export interface ExpectedRecord {
  readonly probe: Probe;
  readonly gateway: Gateway;
  /** The client's address as rules know it. */
  readonly client: string;
  readonly isCarried: boolean;
}

export function expectedRecordsOf(now: Situation, probes: readonly Probe[], seen: Outcomes): ExpectedRecord[] {
  const logging = now.setup.hosts.filter(({ name, hasFlowLog }) => hasFlowLog && name !== now.state.failure?.gateway);
  return probes
    .flatMap((probe) => recordsOfProbe(now, probe, seen[probe.name]))
    .filter(({ gateway }) => logging.some(({ name }) => name === gateway));
}

function recordsOfProbe(now: Situation, probe: Probe, outcome: Outcome = {}): ExpectedRecord[] {
  const { setup, state } = now;
  const { from, to, destination } = probe;
  // The log shows a mapped server's two addresses alike, so only the probe to the mapped address is judged.
  const isToMachine = to.type === "machine" && destination.startsWith(prefixOf(setup, state, to.lan));
  if (!isToMachine && to.type !== "served" && to.type !== "web") return [];
  // `access check` has a verdict for exactly the probes that Arctic carried, or that the rules refused.
  const inquiry = inquiryOf(now, "access check", probe, outcome);
  if (inquiry === undefined || inquiry.verdict === "unfiltered") return [];
  const client = inquiry.question.request.source;
  const isCarried = inquiry.verdict === "passes";
  if (!isCarried) return setup.hosts.map(({ name }) => ({ probe, gateway: name, client, isCarried }));
  const entry = { probe, gateway: inquiry.question.peer as Gateway, client, isCarried };
  // If the server saw another source address, the entry's host may have translated it before the exit saw the flow.
  if (to.type !== "machine" || to.lan.site === from?.site || outcome.source !== client) return [entry];
  const exit = to.lan.device?.gateway ?? activeGateway(state, to.lan.site);
  const seesFlow = setup.hosts.some(({ name, hasNamespace }) => name === exit && hasNamespace);
  return seesFlow ? [entry, { ...entry, gateway: exit }] : [entry];
}

/**
 * Searches the logs with `arctic flows`, and describes each expected record that they contradict.
 * @param since when the probes were sent, in Unix milliseconds.
 */
export async function wrongRecordsOf(
  cluster: Cluster,
  records: readonly ExpectedRecord[],
  since: number,
): Promise<{ readonly record: ExpectedRecord; readonly text: string }[]> {
  // One search for each gateway and protocol keeps the probes' flows within the limit.
  const searches = Map.groupBy(records, ({ gateway, probe }) => `flows --peer ${gateway} --ports ${probe.kind}`);
  const wrong = [];
  for (const [search, group] of searches) {
    const { code, stdout, stderr } = await cluster.run(
      `${search} --since ${new Date(since).toISOString()} --limit 500 --json`,
    );
    const flows = code === 0 ? (JSON.parse(stdout) as FlowsView).flows : [];
    const fresh = flows.filter(({ started_at }) => Date.parse(started_at) >= since);
    for (const record of group) {
      const problem = code === 0 ? problemOf(record, fresh) : `ended with ${code}: ${stderr.trim()}`;
      const verdict = record.isCarried ? "passes" : "is refused";
      if (problem !== undefined)
        wrong.push({ record, text: `${record.probe.name} ${verdict}, but ${search} ${problem}` });
    }
  }
  return wrong;
}

function problemOf({ probe, client, isCarried }: ExpectedRecord, flows: readonly MergedFlow[]): string | undefined {
  const port = probe.port === undefined ? probe.kind : `${probe.kind}/${probe.port}`;
  // An attempt that the proxy refuses has a conntrack entry, so the log lists it, but as unanswered.
  const carried = flows.find(
    (flow) =>
      flow.is_answered &&
      flow.client.address === client &&
      flow.port === port &&
      [flow.server.address, flow.server.local_address].includes(probe.destination),
  );
  if (isCarried) return carried === undefined ? "does not list it as answered" : undefined;
  return carried === undefined ? undefined : `lists ${JSON.stringify(carried)}`;
}
