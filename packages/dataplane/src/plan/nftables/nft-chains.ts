import { SHARE_SEED } from "../../base/addresses/client-hash.ts";
import { OVERLAY_NETWORK } from "../../base/addresses/overlay.ts";
import { ENTRY_ROLE, EXIT_ROLE, markText, PEER_MASK, peerTag, REFUSE_ROLE, TPROXY_MARK } from "../desired/mark.ts";
import { PATH_PROBE_PORT, VXLAN_PORT } from "../desired/names.ts";
import type { Ruleset, SharedMark } from "../desired/ruleset.ts";
import { VETH } from "../desired/veth.ts";
import { checkFlow, denyRest } from "./access-chains.ts";
import { entryCondition } from "./client-sets.ts";
import { deviceMappingChains, deviceMappingRules } from "./device-mapping-chains.ts";
import { DROP_MUTED_INPUT, ENDPOINT_CHAINS, SIGNALS_AND_MUTED_OUTPUT } from "./endpoint-chains.ts";
import { excessChains, TAKE_EXCESS_SIGNALS } from "./excess-chains.ts";
import { exitChains, fromNetworks } from "./exit-chains.ts";
import { learn, takeKnown } from "./known-flows.ts";
import { mappingChains } from "./mapping-chains.ts";
import { type Chain, entryLookup, FAMILIES, FAMILY, ICMPV6, PRIORITY } from "./nft-objects.ts";
import {
  connectedChain,
  connectResultRules,
  DROP_HANDSHAKE_ACK,
  HAS_OPEN_SOCKET,
  RETURN_TO_PEGASUS,
  serviceLinkRules,
  TAKE_OPEN_CONNECTIONS,
  toConnected,
  tproxyRules,
  untrackedRules,
} from "./pegasus-chains.ts";
import { checkService } from "./service-limits.ts";
import { FROM_PEER, tagRules, tunnelChains, tunnelLinks, VXLAN_LINKS } from "./tunnel-chains.ts";
import { answerChains, FOLLOW_ANSWER, RETURN_ANSWERS } from "./udp-answers.ts";

/**
 * The chains of the inner table. Start reading at `capture`, in the prerouting hook:
 *
 *     entry: capture → entry_routes → captured → to_pegasus (TCP), to_tunnel (the rest) or refused
 *     exit:  capture → from_tunnel → exit_lookup → exit_allowed or exit_denied
 *
 * `forward` drops a service's packet that would leave outside its tunnel. planning/mark.ts explains the marks.
 */

const IS_TUNNELLED = `ct state established ct mark & ${markText(PEER_MASK)} != 0 iifname "${VETH.inner.name}"`;
const TO_HOST = `{ "${VETH.inner.name}", "${VETH.masqueraded.name}" }`;

/** More than the 30 hops that traceroute tries. */
const HIGHEST_HIDDEN_HOP = 32;

/** Returns all chains of the table. */
export function chains(ruleset: Ruleset): Chain[] {
  return [
    ...ruleset.tunnels.map((tunnel) => ({
      name: `vni_${tunnel.peerIndex}`,
      // The VXLAN header follows eight bytes of UDP header. Its bytes 4 to 6 are the network id.
      rules: [`@th,96,24 0x${tunnel.vni.toString(16).padStart(6, "0")} accept`, "drop"],
    })),
    ...tunnelChains(ruleset),
    ...entryChains(ruleset),
    ...excessChains(ruleset),
    ...ENDPOINT_CHAINS,
    ...ruleset.serviceLinks.map((capture) => ({
      name: `service_${capture.serviceIndex}`,
      rules: serviceLinkRules(capture.mark, capture.capturePort, ruleset, checkService(ruleset, "entry")),
    })),
    ...exitChains(ruleset),
    ...deviceMappingChains(ruleset),
    ...prerouting(ruleset),
    ...afterRouting(ruleset),
    ...(ruleset.isInHostNamespace ? [] : hiddenHopChains()),
  ];
}

function entryChains(ruleset: Ruleset): Chain[] {
  return [
    { name: "refused", rules: ["meta l4proto tcp reject with tcp reset", "reject with icmpx type admin-prohibited"] },
    { name: "to_pegasus", rules: tproxyRules(ruleset.capturePort, ruleset) },
    ...connectedChain(ruleset),
    ...(ruleset.sharedMarks.length === 0 ? [] : [{ name: "shared", rules: ruleset.sharedMarks.flatMap(shareRules) }]),
    {
      name: "captured",
      rules: [
        `meta mark & ${markText(REFUSE_ROLE)} != 0 goto refused`,
        ...checkService(ruleset, "entry").map((rule) => `meta l4proto tcp ${rule}`),
        "meta l4proto tcp jump enter_unproxied",
        "meta l4proto tcp goto to_pegasus",
        "goto to_tunnel",
      ],
    },
    {
      name: "to_tunnel",
      rules: [
        ...(ruleset.sharedMarks.length === 0 ? [] : [`meta mark & ${markText(PEER_MASK)} == 0 jump shared`]),
        ...checkService(ruleset, "entry"),
        "meta mark @without_tunnel reject with icmpx type host-unreachable",
        "ct mark set meta mark",
        learn("entry"),
        "goto choose_carrier",
      ],
    },
  ];
}

/** Chooses the service by the client's address. Pegasus makes the same choice for TCP. */
function shareRules({ mark, slots }: SharedMark): string[] {
  const choices = slots.map((own, at) => `${at} : ${markText(own)}`);
  return FAMILIES.map((family) => {
    const { ip, nf } = FAMILY[family];
    const hash = `jhash ${ip} saddr mod ${slots.length} seed 0x${SHARE_SEED.toString(16)}`;
    return `meta mark ${markText(mark)} meta nfproto ${nf} meta mark set ${hash} map { ${choices.join(", ")} } return`;
  });
}

function prerouting(ruleset: Ruleset): Chain[] {
  const zones = ruleset.tunnels.map(({ peerIndex }) => `${peerTag(peerIndex)} : ${peerIndex}`);
  const captures = ruleset.serviceLinks.map(({ link, serviceIndex }) => `"${link}" : goto service_${serviceIndex}`);
  return [
    {
      name: "peer_zone",
      hook: { hook: "prerouting", type: "filter", priority: PRIORITY.raw },
      rules: [
        ...tagRules(ruleset),
        ...deviceMappingRules(ruleset).tracked,
        // The short cut for proxied TCP: one lookup finds the socket, and `capture` then trusts the mark.
        `iifname "${VETH.inner.name}" meta l4proto tcp ${HAS_OPEN_SOCKET} notrack meta mark set ${markText(TPROXY_MARK)} accept`,
        `iifname "${VETH.inner.name}" meta l4proto tcp goto track_unproxied`,
      ],
    },
    {
      name: "from_peer",
      rules: [
        // Networks do not overlap, so a flow keeps its entry when it moves to another gateway.
        ...fromNetworks(ruleset).map((match) => `${match} accept`),
        // Set the zone for the original direction only: replies arrive on another interface, and NAT distinguishes
        // them.
        ...(zones.length === 0 ? [] : [`ct original zone set ${FROM_PEER} map { ${zones.join(", ")} }`]),
      ],
    },
    {
      name: "replies",
      rules: [
        FOLLOW_ANSWER,
        "ct mark @exit_flows meta mark set ct mark goto choose_carrier",
        `ct mark & ${markText(EXIT_ROLE)} != 0 drop`,
      ],
    },
    {
      name: "capture",
      hook: { hook: "prerouting", type: "filter", priority: PRIORITY.mangle },
      rules: [
        `iifname "${ruleset.tunnelInterface}" ct state untracked return`,
        ...tunnelLinks(ruleset).map((link) => `iifname ${link} goto from_tunnel`),
        // The short cuts for the flows that already use the tunnel. Pegasus has no socket for them.
        `${IS_TUNNELLED} ct direction reply goto replies`,
        `${IS_TUNNELLED} ct mark & ${markText(ENTRY_ROLE)} != 0 goto entry_again`,
        ...DROP_MUTED_INPUT,
        `iifname "${VETH.inner.name}" meta mark ${markText(TPROXY_MARK)} accept`,
        TAKE_OPEN_CONNECTIONS,
        `meta l4proto { icmp, ${ICMPV6} } ${HAS_OPEN_SOCKET} meta mark set ${markText(TPROXY_MARK)} accept`,
        ...toConnected(ruleset),
        'iifname "lo" return',
        ...(captures.length === 0 ? [] : [`iifname vmap { ${captures.join(", ")} }`]),
        `meta mark & 0x0000000f == ${markText(TPROXY_MARK)} return`,
        "ct direction reply goto replies",
        ...RETURN_ANSWERS,
        ...FAMILIES.map(
          (family) => `meta l4proto { tcp, udp } ${FAMILY[family].ip} daddr . th dport @cluster${family} return`,
        ),
        "fib daddr type { local, broadcast, anycast, multicast } return",
        ...deviceMappingRules(ruleset).captured,
        "goto entry_routes",
      ],
    },
    { name: "entry_again", rules: [takeKnown("entry"), "goto entry_routes"] },
    {
      name: "entry_routes",
      rules: [
        ...ruleset.entryMaps.map(
          (map) =>
            `${entryCondition(map)}${entryLookup(ruleset, map)} ${map.ports === "all" ? "goto captured" : "jump rule_entry"}`,
        ),
        "ct mark @exit_flows goto replies",
        ...denyRest(ruleset),
      ],
    },
  ];
}

function afterRouting(ruleset: Ruleset): Chain[] {
  const { tunnelInterface } = ruleset;
  const peers = ruleset.tunnels.map(({ overlayAddress, peerIndex }) => `${overlayAddress} : goto vni_${peerIndex}`);
  return [
    {
      name: "untracked",
      hook: { hook: "output", type: "filter", priority: PRIORITY.raw },
      rules: [
        `oifname "${tunnelInterface}" notrack accept`,
        ...[VETH.inner, VETH.masqueraded].map(({ name }) => `oifname "${name}" meta l4proto tcp notrack`),
        ...untrackedRules(ruleset),
        DROP_HANDSHAKE_ACK,
        ...SIGNALS_AND_MUTED_OUTPUT,
      ],
    },
    {
      name: "from_wireguard",
      rules: [
        ...(peers.length === 0 ? [] : [`udp dport ${VXLAN_PORT} ip6 saddr vmap { ${peers.join(", ")} }`]),
        `udp dport ${PATH_PROBE_PORT} accept`,
        "drop",
      ],
    },
    {
      name: "tunnel_input",
      rules: [
        `ip6 daddr ${OVERLAY_NETWORK} drop`,
        `udp dport ${VXLAN_PORT} drop`,
        "ct direction original ct direction . ct mark @counted",
        "ct mark @exit_flows accept",
        "drop",
      ],
    },
    {
      name: "input",
      hook: { hook: "input", type: "filter", priority: PRIORITY.filter - 1 },
      rules: [
        `iifname "${tunnelInterface}" goto from_wireguard`,
        `iifname ${VXLAN_LINKS} goto tunnel_input`,
        `ip6 daddr ${OVERLAY_NETWORK} iifname != "lo" drop`,
        `udp dport ${VXLAN_PORT} iifname != "lo" drop`,
      ],
    },
    {
      name: "leaves_tunnel",
      rules: [
        ...tunnelLinks(ruleset).map((link) => `oifname ${link} drop`),
        ...checkFlow(ruleset, "from_tunnel"),
        ...checkService(ruleset, "entry", "client"),
        "ct direction . ct mark @counted",
      ],
    },
    {
      name: "enters_tunnel",
      rules: [
        `meta mark & ${markText(PEER_MASK)} == 0 drop`,
        ...checkFlow(ruleset, "to_tunnel"),
        ...checkService(ruleset, "exit", "client"),
        // Clamp the MSS, except with TCP-AO, which also signs the options.
        "tcp flags & syn == syn tcp option 29 missing tcp option maxseg size set rt mtu",
        "ct direction . meta mark @counted",
        "meta priority set meta mark map @limited",
        // Clear the mark now that routing is done: VXLAN caches its route to the peer only for unmarked packets.
        "meta mark set 0x00000000",
      ],
    },
    {
      name: "forward",
      hook: { hook: "forward", type: "filter", priority: PRIORITY.mangle },
      rules: [
        `iifname "${tunnelInterface}" ct state untracked drop`,
        ...tunnelLinks(ruleset).map((link) => `iifname ${link} goto leaves_tunnel`),
        `oifname "${tunnelInterface}" goto enters_plain`,
        `oifname ${VXLAN_LINKS} goto enters_tunnel`,
        // Keep packets that belong in a tunnel from leaving through another interface.
        `meta mark & ${markText(ENTRY_ROLE)} != 0 meta mark & ${markText(PEER_MASK)} != 0 drop`,
        `ct direction reply ct mark & ${markText(EXIT_ROLE)} != 0 drop`,
        ...(ruleset.access === undefined ? [] : ["ct direction reply ct mark @by_rules jump rule_reply"]),
        ...deviceMappingRules(ruleset).forwarded,
        // Refuse a packet that no service has matched.
        `oifname ${TO_HOST} goto refused`,
      ],
    },
    {
      // Handles this namespace's ICMP errors and, in the host's namespace, the replies of the host's programs.
      name: "host_replies",
      rules: ["ct direction . ct mark @counted", "meta mark set ct mark", "meta priority set ct mark map @limited"],
    },
    {
      name: "output",
      hook: { hook: "output", type: "route", priority: PRIORITY.mangle },
      rules: [
        // The short cut for Pegasus' own segments and for the tunnel's packets. Signals and SYNs have the mark's lowest bit.
        ...(ruleset.isInHostNamespace
          ? []
          : ["tcp", "udp"].map(
              (one) => `meta l4proto ${one} ct state untracked meta mark & ${markText(TPROXY_MARK)} == 0 accept`,
            )),
        TAKE_EXCESS_SIGNALS,
        ...connectResultRules(ruleset),
        ...FAMILIES.map((family) => {
          const { icmp, ip } = FAMILY[family];
          const answer = `${icmp} type destination-unreachable ${icmp} code admin-prohibited`;
          return `${answer} meta mark set ${ip} daddr map @refused${family} delete @refused${family} { ${ip} daddr : ${markText(0)} } accept`;
        }),
        // A tunnel in userspace has no routes during a restart. Its TCP clients repeat their packets instead of giving up.
        ...[
          "icmp type destination-unreachable icmp code host-unreachable",
          "icmpv6 type destination-unreachable icmpv6 code no-route",
        ].map((error) => `${error} ct direction reply ct protocol tcp ct mark & ${markText(ENTRY_ROLE)} != 0 drop`),
        "ct direction reply ct mark @exit_flows goto host_replies",
        ...(ruleset.isInHostNamespace ? RETURN_TO_PEGASUS : []),
      ],
    },
    ...answerChains(ruleset),
    ...mappingChains(ruleset),
  ];
}

/**
 * Increments a low hop limit to offset the decrement when the inner namespace forwards the packet, so that traceroute
 * shows each gateway once. nft has no addition, so each value has its own chain.
 */
function hiddenHopChains(): Chain[] {
  const limits = Array.from({ length: HIGHEST_HIDDEN_HOP }, (_, at) => at + 1);
  const byLimit = `vmap { ${limits.map((limit) => `${limit} : goto hop_${limit}`).join(", ")} }`;
  return [
    ...limits.map((limit) => ({
      name: `hop_${limit}`,
      rules: [`ip ttl set ${limit + 1}`, `ip6 hoplimit set ${limit + 1}`],
    })),
    {
      name: "hidden_hop",
      hook: { hook: "prerouting", type: "filter", priority: PRIORITY.filter },
      rules: [
        `ip ttl > ${HIGHEST_HIDDEN_HOP} return`,
        `ip6 hoplimit > ${HIGHEST_HIDDEN_HOP} return`,
        // Skip the TCP that Pegasus proxies, because Pegasus passes the hop limit on unchanged.
        "meta l4proto tcp ct state untracked return",
        "meta l4proto tcp ct mark 0 return",
        `ip ttl ${byLimit}`,
        `ip6 hoplimit ${byLimit}`,
      ],
    },
  ];
}
