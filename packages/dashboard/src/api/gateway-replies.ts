/** Sends one request to many gateways. */
import type { Peer } from "@arctic/client";
import { createGatewayPoll, type GatewayPoll, type GatewayReply } from "@arctic/client/portable";
import { useMemo } from "preact/hooks";
import { type Read, type Reading, useReading } from "./readings.ts";
import type { ReplyAt } from "./replies.ts";
import { request } from "./request.ts";

/** A browser opens at most six connections to a host, so leave some for other requests. */
const CONCURRENCY = 3;
const PATIENCE_MS = 5_000;

export function pollOf<Path extends string>(path: Path, patienceMs: number): GatewayPoll<ReplyAt<"GET", Path>> {
  const ask = ({ id }: Pick<Peer, "id">) => request("GET", path, { peer: id });
  return createGatewayPoll({ ask, concurrency: CONCURRENCY, patienceMs });
}

type Replies<Path> = readonly GatewayReply<ReplyAt<"GET", Path>>[];

/** Polls the gateways. Each reply at once replaces that gateway's previous reply, so a slow gateway delays only its own. */
export function useGatewayReplies<Path extends string>(
  path: Path,
  gateways: readonly Peer[],
  everyMs: number,
): Reading<Replies<Path>> {
  const poll = useMemo(() => pollOf(path, PATIENCE_MS), [path]);
  const read: Read<Replies<Path>> = (last = [], show) => {
    const withOlder = (replies: Replies<Path>): Replies<Path> => {
      const replyByPeer = new Map([...last, ...replies].map((reply) => [reply.peer.id, reply]));
      return gateways.flatMap(({ id }) => replyByPeer.get(id) ?? []);
    };
    return poll(gateways, (replies) => show(withOlder(replies)));
  };
  return useReading([path, gateways.map(({ id }) => id)], read, { source: "remote", everyMs });
}
