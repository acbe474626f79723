/** The cluster's defaults for the files of devices. */
import type { DeviceDefaults } from "@arctic/client/schema";
import type { LocalPeer } from "../../peer/local-peer.ts";
import { etagOfDefaults } from "../changes/items.ts";
import { enactChange } from "../changes/single.ts";
import { type Handlers, reply } from "../resources/context.ts";

export const deviceDefaultsHandlers: Pick<Handlers, "getDeviceDefaults" | "putDeviceDefaults"> = {
  getDeviceDefaults: (call) => reply(defaultsOf(call.peer())),
  putDeviceDefaults: (call) => {
    enactChange(call, { type: "device_defaults", value: call.body });
    return reply(defaultsOf(call.peer()));
  },
};

function defaultsOf({ policy }: LocalPeer): DeviceDefaults {
  return { ...policy.deviceDefaults, etag: etagOfDefaults(policy) } as DeviceDefaults;
}
