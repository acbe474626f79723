import { type Chain, FAMILIES, FAMILY } from "../../nftables/nft-objects.ts";
import type { HostConfig } from "../../planning/host-info.ts";
import { HOST_MARK, LABEL } from "../../planning/mark.ts";
import type { Captures } from "../routing/captures.ts";
import { OUR_LINKS, setMark } from "./expressions.ts";
import { type Lookup, longestFirst, returnBy } from "./route-lookups.ts";
import { step } from "./stages.ts";

/** The safeguard beside the routes: it drops a captured packet that does not go into the veth. */
export function leakGuard(lookups: readonly Lookup[], captures: Captures, config: HostConfig): Chain[] {
  const winners = returnBy(
    captures.hostRoutes,
    ({ network, isConnected }) => network.prefix + (isConnected ? 0.5 : -0.5),
  );
  const captured = (only: readonly Lookup[], verdict: (length: number) => string): string[] => [
    `oifname ${OUR_LINKS} return`,
    'oifname "lo" return',
    ...longestFirst([
      ...winners,
      ...only.map(({ length, match }) => ({ rank: length, rule: `${match} ${verdict(length)}` })),
    ]),
  ];
  const notCaptured = [
    `ct direction reply ct label ${LABEL.outside} return`,
    "fib daddr type { broadcast, multicast } return",
  ];
  const ownPorts = captures.ownPorts.map(({ protocol, port }) => `${protocol} . ${port}`);
  const ownExempt = config.capturesOwnTraffic
    ? [...notCaptured, `meta l4proto . th sport { ${ownPorts.join(", ")} } return`, ...toEndpoints(captures, true)]
    : ["return"];
  const bySource = lookups.filter(({ hasSource, length }) => hasSource && length > 0);
  return [
    { name: "own_leak", rules: [...ownExempt, "drop"] },
    {
      name: "forwarded_leak",
      rules: ["fib saddr type local return", ...notCaptured, ...toEndpoints(captures, false), "drop"],
    },
    { name: "leak", rules: ["fib saddr type local goto own_leak", "goto forwarded_leak"] },
    // A flowtable learns a flow's route in the hook `forward`. Its later packets meet no hook at all.
    step(
      "passing",
      captured(lookups, () => "goto forwarded_leak"),
    ),
    step(
      "leaving",
      captured(lookups, (length) => (length > 0 ? "goto leak" : "goto forwarded_leak")),
    ),
    // The kernel routes a datagram of an unbound socket before it has a source, so a rule by source misses it.
    { name: "own_rerouted", rules: [...ownExempt, setMark(HOST_MARK.veth)] },
    step(
      "own_sent",
      captured(bySource, () => "goto own_rerouted"),
    ),
  ];
}

/** Lets packets to the cluster's own ports pass. */
function toEndpoints({ exempt }: Captures, isOwn: boolean): string[] {
  return FAMILIES.flatMap((family) => {
    const endpoints = exempt.filter((one) => one.family === family && (isOwn || !one.isOwnOnly));
    const elements = endpoints.map(({ address, port }) => `${address} . ${port}`).join(", ");
    return elements === ""
      ? []
      : [`meta l4proto { tcp, udp } ${FAMILY[family].ip} daddr . th dport { ${elements} } return`];
  });
}
