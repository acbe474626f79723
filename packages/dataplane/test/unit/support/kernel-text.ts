import { argumentsOf, type Changes, changesBetween } from "../../../src/kernel/reconcile/changes.ts";
import { NOTHING_OBSERVED, type ObservedKernel } from "../../../src/kernel/reconcile/observed.ts";
import type { HostLink } from "../../../src/plan/desired/host-links.ts";
import type { DesiredNamespace, DesiredState } from "../../../src/plan/gateway/desired-state.ts";
import { nftTable } from "../../../src/plan/nftables/nft.ts";
import { link } from "./example.ts";

/** Renders a desired state as the text of the golden files. */

/** The inner namespace just after the veth and the WireGuard interface were created. */
const FRESH_INSIDE: ObservedKernel = {
  ...NOTHING_OBSERVED,
  links: [
    link("arctic-host", [], { kind: "veth", isUp: false }),
    link("tempest0", [], { kind: "tun", isUp: false, mtu: 1420 }),
  ],
};

/** The nftables tables of both namespaces. */
export function tablesText({ host, inner }: DesiredState): string {
  const inside = inner === undefined ? "" : `# inside\n${tableText(inner)}\n`;
  return `# host\n${tableText(host)}\n${inside}`;
}

/** The commands and settings that bring both namespaces of a host with these interfaces into the desired state. */
export function commandsText({ host, inner }: DesiredState, links: readonly HostLink[]): string {
  const inside = inner === undefined ? "" : `# inside\n${namespaceText(inner, FRESH_INSIDE)}`;
  return `# host\n${namespaceText(host, { ...NOTHING_OBSERVED, links })}${inside}`;
}

export function changesText({ linkRemovals, creations, foundations, additions, limits, removals }: Changes): string {
  return [
    ...[...linkRemovals, ...creations, ...foundations, ...additions].map((change) => `ip ${argumentsOf(change)}`),
    ...limits.map(({ line }) => `tc ${line}`),
    ...removals.map((change) => `ip ${argumentsOf(change)}`),
    "",
  ].join("\n");
}

const tableText = ({ table }: DesiredNamespace): string => (table === undefined ? "" : nftTable(table()));

function namespaceText(desired: DesiredNamespace, observed: ObservedKernel): string {
  const sysctls = desired.sysctls.map(
    ({ path, value, isForeign }) => `sysctl ${path}=${value}${isForeign ? " # foreign" : ""}\n`,
  );
  return changesText(changesBetween(desired, observed)) + sysctls.join("");
}
