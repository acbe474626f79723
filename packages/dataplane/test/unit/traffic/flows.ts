import { parseAddress } from "../../../src/base/addresses/cidr.ts";
import {
  AccountedEntry,
  type PackedAddress,
  packAddress,
} from "../../../src/base/linux/netlink/conntrack-accounting.ts";
import type { StoredFlow } from "../../../src/monitoring/traffic/flow-tracker.ts";
import type { UserFlow } from "../../../src/monitoring/traffic/user-flow.ts";

export function packed(text: string): PackedAddress {
  const address = parseAddress(text);
  if (address === undefined) throw new Error(`${text} is not an address`);
  return packAddress(address);
}

const ENDS = {
  protocol: 6,
  source: packed("10.1.0.5"),
  sourcePort: 40_000,
  destination: packed("10.2.0.9"),
  dialled: packed("10.2.0.9"),
  port: 443,
};

export function userFlow(key: number, fields: Partial<AccountedEntry>): UserFlow {
  const entry = Object.assign(new AccountedEntry(), ENDS, { hasCounters: true }, fields);
  return { key, side: "entry", server: entry.destination, entry };
}

export const storedFlow = (fields: Partial<StoredFlow> = {}): StoredFlow => ({
  ...ENDS,
  key: 1,
  side: "entry",
  startedAt: 1_000,
  endedAt: 2_000,
  bytesSent: 100,
  bytesReceived: 200,
  isAnswered: true,
  ...fields,
});
