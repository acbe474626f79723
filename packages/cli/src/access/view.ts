import type { Client, Network, Peer, Rule } from "@arctic/client";
import { CATALOG, networkState } from "@arctic/controlplane";
import { isSuspended } from "@arctic/core/access";
import { faultText } from "@arctic/core/faults";
import type { Color, Paint } from "../view/color.ts";
import { timeText } from "../view/format.ts";
import { say } from "../view/output.ts";
import { oneLine, table } from "../view/table.ts";

const COLORS: Readonly<Record<string, Color>> = { active: "green", degraded: "yellow", inactive: "red" };

export function networksTable(networks: readonly Network[], peers: readonly Peer[], paint: Paint): string {
  if (networks.length === 0) return "The cluster has no networks. To add a LAN: arctic networks add CIDR --peer PEER";
  return table<Network>(
    [
      { head: "name", cell: ({ name }) => name },
      { head: "cidr", cell: ({ cidr }) => cidr },
      { head: "as", cell: ({ as = "" }) => as },
      { head: "gateways", cell: (network) => gatewaysText(network, peers) },
      { head: "groups", cell: ({ groups }) => groups.join(",") },
      { head: "masquerade", cell: ({ masquerade }) => (masquerade ? "yes" : "") },
      {
        head: "state",
        cell: (network) => networkState(network, peers).replace("unknown", "-"),
        color: (cell) => COLORS[cell],
      },
      { head: "description", cell: ({ description = "" }) => description },
      { head: "problem", cell: problemText },
    ],
    networks,
    paint,
  );
}

/** Describes the network's problems. Returns an empty string if its invited host has not joined yet. */
export function problemText({ faults, problem, reason = "", overall_state, state }: Network): string {
  if (faults === undefined) return problem ?? reason;
  if (faults.length === 0 && overall_state === undefined && state === "inactive") return reason;
  return faults.map(faultText).join("; ");
}

export function rulesTable(rules: readonly Rule[], paint: Paint): string {
  if (rules.length === 0) return "The cluster has no rules. To allow connections: arctic access allow --from A --to B";
  return table<Rule>(
    [
      { head: "name", cell: ({ name }) => name },
      { head: "from", cell: ({ from }) => from.join(",") },
      { head: "to", cell: ({ to }) => to.join(",") },
      { head: "except", cell: ({ except = [] }) => except.join(",") },
      { head: "ports", cell: ({ ports }) => ports?.join(",") ?? "all" },
      ...(rules.some(({ proxy }) => proxy === false)
        ? [{ head: "proxy", cell: ({ proxy }: Rule) => (proxy === false ? "no" : "yes") }]
        : []),
      { head: "expires", cell: expiryCell },
      { head: "description", cell: ({ description = "" }) => description },
      { head: "problem", cell: ({ problem = "" }) => problem },
    ],
    rules,
    paint,
  );
}

/** Describes a network, for example `10.1.0.0/24 behind paris, in the group branches`. */
export function networkText(network: Network, peers: readonly Peer[]): string {
  const { cidr, as, groups, masquerade } = network;
  return [
    network.own_address
      ? `${cidr.replace("/32", "")}, the own address of ${gatewaysText(network, peers)}`
      : `${cidr}${as === undefined ? "" : ` as ${as}`} behind ${gatewaysText(network, peers)}`,
    ...(groups.length === 0 ? [] : [`in the ${groups.length === 1 ? "group" : "groups"} ${groups.join(", ")}`]),
    ...(masquerade ? ["masqueraded"] : []),
  ].join(", ");
}

/** Describes a rule, for example `branches → hq on tcp/443`. */
export function ruleText(rule: Pick<Rule, "from" | "to" | "except" | "ports" | "proxy" | "expires_at">): string {
  const { from, to, except = [], ports, proxy, expires_at } = rule;
  return [
    `${from.join(",")} → ${to.join(",")} on ${ports?.join(",") ?? "all ports"}`,
    ...(except.length === 0 ? [] : [`except ${except.join(",")}`]),
    ...(proxy === false ? ["without the proxy"] : []),
    ...(expires_at === undefined || expires_at === "never" ? [] : [`until ${expiryCell({ expires_at })}`]),
  ].join(", ");
}

/** The expiry of a rule or a device in a table. */
export function expiryCell({ is_expired, expires_at = "" }: Pick<Rule, "is_expired" | "expires_at">): string {
  if (isSuspended({ expires_at })) return "suspended";
  return is_expired ? "expired" : timeText(expires_at);
}

export function gatewaysText({ peer_ids }: Network, peers: readonly Peer[]): string {
  return peer_ids.map((id) => peers.find((peer) => peer.id === id)?.name || id).join(",");
}

/** Warns about each rule that cannot take effect, and gives the reason. */
export function warnOfProblems(rules: readonly Rule[]): void {
  for (const { name, problem } of rules)
    if (problem !== undefined) say(oneLine(`Warning: the rule ${name}: ${problem}`));
}

/** Warns about peers that are too old to enforce a change. */
export async function warnOfOutdated(client: Client): Promise<void> {
  const peers = (await client.getAccess()).outdated_peers.map(({ name }) => name).join(", ");
  if (peers !== "") say(`Warning: ${CATALOG.peers_outdated.text({ peers })}`);
}
