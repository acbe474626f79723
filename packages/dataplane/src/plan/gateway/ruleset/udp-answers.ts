import { LABEL } from "../../desired/mark.ts";
import type { TableParts } from "../../nftables/nft.ts";
import { type NftSet, setOf } from "../../nftables/nft-objects.ts";
import { ANSWER_KEY, REQUEST_EXPIRY, REQUEST_KEY, REQUEST_TYPE, requestMap } from "../../nftables/udp-answers.ts";
import { DEVICE_NAME, VETH_NAME } from "./expressions.ts";
import { step } from "./stages.ts";

/** Sends a server's answer from another port into the veth, to the client that asked. nftables/udp-answers.ts explains why. */

/** The map from a request to its client, which is used to deliver the answer. */
const HOST_CLIENTS = "host_clients";
/** The keys of that map. Older kernels refuse a rule that only tests whether a map has a key. */
const HOST_REQUESTS = "host_requests";

export const ANSWER_SETS: readonly NftSet[] = [
  requestMap(HOST_CLIENTS, "ipv4_addr"),
  setOf(HOST_REQUESTS, `${REQUEST_TYPE}; ${REQUEST_EXPIRY}`, []),
];

export const UDP_ANSWERS: TableParts = {
  sets: ANSWER_SETS,
  chains: [
    step("udp_asked", [
      `ct state new meta l4proto udp ct label ${LABEL.fromVeth} oifname != ${VETH_NAME} update @${HOST_CLIENTS} { ${REQUEST_KEY} : ct original ip saddr } update @${HOST_REQUESTS} { ${REQUEST_KEY} }`,
    ]),
    // NAT cannot translate a reply that the owner exempts from connection tracking. Setting a zone overrides that exemption.
    step("udp_tracked", [
      `ct state untracked meta l4proto udp ${ANSWER_KEY} @${HOST_REQUESTS} fib daddr type local ct zone set 0`,
    ]),
    step(
      "udp_answered",
      [
        // A masqueraded request may have the port of a program on this host. That program keeps its datagrams.
        "fib daddr type local socket transparent 0 return",
        `${ANSWER_KEY} @${HOST_REQUESTS} ct label set ${LABEL.toVeth} dnat ip to ${ANSWER_KEY} map @${HOST_CLIENTS}`,
      ],
      `meta l4proto udp iifname != ${VETH_NAME}`,
    ),
  ],
};

/**
 * Drops an answer that would take the default route because the host's table was flushed after the request. The client
 * then retries. This step belongs in the table that survives a flush.
 */
export const ANSWER_GUARD: TableParts = {
  sets: [setOf("requests", `${REQUEST_TYPE}; ${REQUEST_EXPIRY}`, [])],
  chains: [
    step(
      "answer_guard",
      [
        `oifname { ${VETH_NAME}, "lo" } return`,
        `iifname ${DEVICE_NAME} return`,
        `meta l4proto udp ct label ${LABEL.fromVeth} update @requests { ${REQUEST_KEY} } return`,
        `meta l4proto udp ${ANSWER_KEY} @requests drop`,
      ],
      "ct state new",
    ),
  ],
};
