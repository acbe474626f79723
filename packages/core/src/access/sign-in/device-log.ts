/**
 * A gateway's log of the devices that people have added and ended on its page. A gateway rewrites its records of people, so
 * one with a restored disk can overwrite changes that it has forgotten. Each run of the agent writes log records of its
 * own instead, and every member keeps them, even after the gateway is gone.
 */
import { hasShape, listOf, matching, object, optional, type Shaped } from "../../encoding/shape.ts";
import type { LiveRecord } from "../../registry/record.ts";
import { deviceShape, enrolledNameOf, isPersonId, stampShape } from "./records.ts";

/** The kind of the records. */
export const DEVICE_LOG = "app.device-log!";

/** How many records a gateway may have. Beyond that, it overwrites its oldest record. */
export const DEVICE_LOG_RECORDS = 192;

const entryShape = object({ person: matching(isPersonId, "not the id of a person"), device: deviceShape });
const logShape = object({
  delegation: optional(stampShape),
  added: listOf(entryShape, 128),
  ended: listOf(entryShape, 128),
});

export type LogEntry = Shaped<typeof entryShape>;
export type DeviceLogBody = Shaped<typeof logShape>;

export interface LoggedKeys {
  readonly ended: ReadonlySet<string>;
  readonly nameByKey: ReadonlyMap<string, string>;
}

const isValidByBody = /* @__PURE__ */ new WeakMap<object, boolean>();

/** Returns the body of a log record, or undefined if it is malformed. */
export function deviceLogIn({ body }: Pick<LiveRecord, "body">): DeviceLogBody | undefined {
  if (!isValidByBody.has(body)) isValidByBody.set(body, hasShape(logShape, body));
  return isValidByBody.get(body) ? (body as unknown as DeviceLogBody) : undefined;
}

/** Returns the keys that people have deleted or replaced, and the device's name for each key in the logs. */
export function loggedKeysIn(records: readonly Pick<LiveRecord, "body">[]): LoggedKeys {
  const logs = records.flatMap((record) => deviceLogIn(record) ?? []);
  const entries = logs.flatMap(({ added, ended }) => [...added, ...ended]);
  return {
    ended: new Set(logs.flatMap(({ ended }) => ended.map(({ device }) => device.public_key))),
    nameByKey: new Map(entries.map(({ person, device }) => [device.public_key, enrolledNameOf(person, device.label)])),
  };
}
