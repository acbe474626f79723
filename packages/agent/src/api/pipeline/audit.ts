import { type Caller, callerName } from "../access/token.ts";
import type { Answer, RequestOrigin } from "../http/message.ts";
import type { ApiContext } from "../resources/context.ts";
import type { OperationName } from "../schema/operations.ts";

/** The audit log's entry for a write: the caller, its address, the operation and its subject. Never the body. */
export interface AuditedWrite {
  readonly operation: OperationName;
  readonly caller: Caller | undefined;
  readonly origin: RequestOrigin;
  readonly requestId: string;
  readonly params: unknown;
}

/** Logs one line for a write, named `audit.` and the operation. `details` name what the write created. */
export function logWrite(context: ApiContext, write: AuditedWrite, answer: Answer, details: object): void {
  const { operation, caller, origin, requestId, params } = write;
  const event = `audit.${operation.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)}`;
  const fields = {
    by: callerName(caller),
    ...(origin.type === "relay" ? { relayed_by: origin.from } : { remote_address: origin.remoteAddress }),
    ...(requestId === "" ? {} : { request_id: requestId }),
    ...(params instanceof Object ? params : {}),
    ...details,
    status: answer.status,
  };
  if (answer.status < 400) context.log.info(event, fields);
  else context.log.warn(event, fields);
}
