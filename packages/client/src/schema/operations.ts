import type * as z from "zod";
import { accessOperations } from "./access.ts";
import { changeSetOperations } from "./change-set.ts";
import { clusterOperations, mergeOperations } from "./cluster.ts";
import type { Operation } from "./common/operation.ts";
import { credentialOperations } from "./credential.ts";
import { failoverOperations } from "./device.ts";
import { historyOperations } from "./event.ts";
import { healthOperations } from "./health.ts";
import { importedServerOperations } from "./imported-server.ts";
import { flowOperations } from "./monitoring/flows.ts";
import { linkHistoryOperations } from "./monitoring/link-history.ts";
import { matrixOperations } from "./monitoring/matrix.ts";
import { notificationOperations } from "./monitoring/notifications.ts";
import { overviewOperations } from "./monitoring/overview.ts";
import { topOperations } from "./monitoring/top.ts";
import { nameOperations } from "./names.ts";
import { peerOperations } from "./peer.ts";
import { reportOperations } from "./report.ts";
import { revocationOperations } from "./revocation.ts";
import { serviceOperations } from "./service.ts";
import { signInOperations } from "./sign-in.ts";
import { successionOperations } from "./succession.ts";

/** The API as one table. The server, the client and the OpenAPI document are derived from it. */
export const OPERATIONS = {
  ...healthOperations,
  ...clusterOperations,
  ...mergeOperations,
  ...peerOperations,
  ...serviceOperations,
  ...accessOperations,
  ...failoverOperations,
  ...successionOperations,
  ...importedServerOperations,
  ...nameOperations,
  ...signInOperations,
  ...changeSetOperations,
  ...revocationOperations,
  ...credentialOperations,
  ...overviewOperations,
  ...matrixOperations,
  ...reportOperations,
  ...historyOperations,
  ...linkHistoryOperations,
  ...notificationOperations,
  ...topOperations,
  ...flowOperations,
} as const satisfies Record<string, Operation>;

export type OperationName = keyof typeof OPERATIONS;
export type ReplyOf<N extends OperationName> =
  (typeof OPERATIONS)[N]["reply"] extends z.ZodType<infer T> ? T : undefined;
export type BodyOf<N extends OperationName> = (typeof OPERATIONS)[N]["body"] extends z.ZodType<infer T> ? T : undefined;
export type ParamsOf<N extends OperationName> = z.infer<(typeof OPERATIONS)[N]["params"]>;
export type QueryOf<N extends OperationName> = z.infer<(typeof OPERATIONS)[N]["query"]>;

/** The token endpoint is not in the table, because its body is a form and its errors follow RFC 6749. */
export const TOKEN_PATH = "/v1/oauth/token";
