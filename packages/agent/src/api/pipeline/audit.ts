import type { Log } from "../../base/host/log.ts";
import { type Caller, callerName } from "../access/token.ts";
import type { RequestOrigin } from "../http/message.ts";
import type { Route } from "./router.ts";

/** The audit log's entry for a write: the caller, its address, the operation and its subject. Never the body. */
export interface AuditedWrite {
  readonly route: Route;
  readonly caller: Caller | undefined;
  readonly origin: RequestOrigin;
  readonly requestId?: string;
}

/** Logs one line for a write, as the event `audit.<operation>`. `details` name what the write created. */
export function logWrite(log: Log, write: AuditedWrite, status: number, details: object): void {
  const { route, caller, origin, requestId } = write;
  const event = `audit.${route.name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}`;
  // An invalid parameter may be a secret in the wrong place, and must not be logged.
  const params = route.operation.params.safeParse(route.params).data;
  const fields = {
    by: callerName(caller),
    ...(origin.type === "relay" ? { relayed_by: origin.from } : { remote_address: origin.remoteAddress }),
    request_id: requestId,
    ...(params instanceof Object ? params : {}),
    ...details,
    status,
  };
  if (status < 400) log.info(event, fields);
  else log.warn(event, fields);
}
