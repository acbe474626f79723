/** Serves 0.3 peers, which do not know devices. For those peers, operators also sign each device as a network. */
import type { LiveRecord } from "../registry/record.ts";

/** Returns the policy records without the records that describe a device as a network. */
export function withoutDeviceNetworks(records: readonly LiveRecord[]): LiveRecord[] {
  return records.filter(({ body }) => body.for_device !== true);
}
