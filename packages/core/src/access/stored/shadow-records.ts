/**
 * Recognises the shadow records that clients up to 0.8 have signed beside a device: its copy as a network, and a stand-in for a
 * suspended enrolled device. No agent can erase or sign them again, so they stay in the store, and mean nothing.
 */
import { isTombstone, type SignedRecord } from "../../registry/record.ts";

export function isShadow(record: SignedRecord): boolean {
  return !isTombstone(record) && (record.body.for_device === true || record.body.stands_in === true);
}
