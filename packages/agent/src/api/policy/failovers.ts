import { existing, failoverFrom } from "@arctic/controlplane/agent";
import { announcementsFor } from "../changes/plan.ts";
import { deletionOf, enactChange } from "../changes/single.ts";
import { type Handlers, reply } from "../resources/context.ts";

export const failoverHandlers: Pick<Handlers, "listFailovers" | "putFailover" | "deleteFailover"> = {
  listFailovers: ({ peer }) => reply({ failovers: peer().policy.failovers.map((one) => failoverFrom(peer(), one)) }),
  putFailover: async (call) => {
    const { name } = call.params;
    const change = { type: "failover", name, value: call.body, force: call.query.force === "true" } as const;
    await announcementsFor(call, [change]);
    enactChange(call, change);
    return reply(failoverFrom(call.peer(), existing("failover", name, call.peer().policy.failovers)));
  },
  deleteFailover: deletionOf("failover"),
};
