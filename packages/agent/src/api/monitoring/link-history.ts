import { Refusal } from "@arctic/controlplane/agent";
import { rfc3339FromMs } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import { DAY_MS } from "../../monitoring/link-history/measurements.ts";
import { type Handlers, reply } from "../resources/context.ts";

export const linkHistoryHandlers: Pick<Handlers, "getLinkHistory"> = {
  getLinkHistory: ({ context, query }) => {
    const now = context.clock.now();
    const until = query.until === undefined ? now : Math.min(Date.parse(query.until), now);
    const since = query.since === undefined ? until - DAY_MS : Date.parse(query.since);
    if (since > until) {
      const end = `${until === now ? "this peer's current time" : "until"}, ${rfc3339FromMs(until)}`;
      throw new Refusal("INVALID_REQUEST", `query.since: ${query.since} is after ${end}: choose an earlier start`);
    }
    const selection = {
      peerId: query.peer_id,
      uplink: query.uplink,
      withOutages: query.outages === "true",
      withPoints: query.points === "true",
    };
    try {
      return reply(context.linkHistory.query({ since, until, ...selection }));
    } catch (error) {
      throw new Refusal("CONFLICT", `the link history of this host cannot be read: ${messageOf(error)}`);
    }
  },
};
