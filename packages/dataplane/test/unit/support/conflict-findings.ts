import { type ConflictInput, findingsFrom } from "../../../src/diagnose/conflict-findings.ts";

/** The conflicts on a host with an entry and an exit. `input` overrides its defaults, which cause none. */
export function findingsOn(input: Pick<ConflictInput, "chains"> & Partial<ConflictInput>): string[] {
  return findingsFrom({
    links: ["lan0", "wan0"],
    bridges: [],
    bridgeFilters: [],
    pegasusPort: 61_000,
    tunnelPort: 51_840,
    tunnelInterface: "tempest0",
    tunnels: ["arx-WEVGEMMVRZ"],
    hasExit: true,
    hasEntry: true,
    reversePathFilter: "0",
    hasDefaultRoute: false,
    settingIn: () => undefined,
    hasBbr: true,
    peersBehindVpn: [],
    ...input,
  }).map(({ part, text }) => `${part}: ${text}`);
}
