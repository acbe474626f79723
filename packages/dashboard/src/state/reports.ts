/** Reads the reports, which each peer has only about itself. */
import type { Peer, Report } from "@arctic/client";
import { isAgent } from "@arctic/controlplane";
import { useGatewayReplies } from "../api/gateway-replies.ts";
import { OFTEN_MS, type Reading, useReading } from "../api/readings.ts";
import { request } from "../api/request.ts";

const OTHERS_EVERY_MS = 8_000;

const isUp = (peer: Peer | undefined): boolean => peer !== undefined && isAgent(peer) && peer.is_down !== true;

/** A peer that is down has no report, because its last one would still show links and traffic. */
export function useReport(peer: Peer | undefined): Reading<Report> {
  const read = () => request("GET", "/v1/report", { peer: peer?.id });
  return useReading(["report", peer?.id], read, { source: "remote", everyMs: OFTEN_MS, isEnabled: isUp(peer) });
}

/** Returns the reports of all gateways that answer. */
export function useReports(peers: readonly Peer[]): Report[] {
  const own = useReport(peers.find(({ is_local }) => is_local)).value;
  const others = peers.filter((peer) => isAgent(peer) && !peer.is_local);
  const { value: replies = [] } = useGatewayReplies("/v1/report", others, OTHERS_EVERY_MS);
  const up = new Set(others.filter(isUp).map(({ id }) => id));
  const answers = replies.flatMap((reply) => (reply.state === "answered" && up.has(reply.peer.id) ? reply.value : []));
  return own === undefined ? answers : [own, ...answers];
}
