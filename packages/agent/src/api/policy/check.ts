/** Answers `access check`. */

import type { DeviceEnds } from "@arctic/client/schema";
import { type CheckedPair, followPairs, joinVerdicts, namedEndsOf, withDevices } from "@arctic/controlplane/agent";
import { type Handlers, reply } from "../resources/context.ts";
import { statesAtEnds } from "./device-ends.ts";

export const checkHandlers: Pick<Handlers, "checkAccess" | "getAddresses"> = {
  checkAccess: async (call) => {
    const { context, query } = call;
    const peer = call.peer();
    const verdicts = followPairs(peer, query);
    const checked: CheckedPair[] = [];
    const statesByDevices = new Map<string, DeviceEnds | undefined>();
    for (const { source, destination, verdict } of verdicts) {
      // The states come from the devices' gateways, so do not ask again for each address of the client.
      const key = `${source.device?.name} ${destination.address}`;
      if (!statesByDevices.has(key)) statesByDevices.set(key, await statesAtEnds(context, peer, source, destination));
      const devices = statesByDevices.get(key);
      checked.push({ source, destination, verdict: withDevices(verdict, devices) });
    }
    return reply(joinVerdicts(checked));
  },
  getAddresses: ({ peer, query }) => {
    const named = namedEndsOf(peer(), query.name);
    return reply({ type: named?.type, addresses: named?.ends.map(({ address }) => address) ?? [] });
  },
};
