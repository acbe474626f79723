import {
  createDashboardLinkSchema,
  dashboardLinkSchema,
  reportQuery,
  reportSchema,
  traceRequestSchema,
  traceSchema,
} from "../schema/index.ts";
import { base, type Operation } from "./operation.ts";

/** Operations for people who want to see how the cluster does: reports of a peer on itself, and the dashboard. */
export const reportOperations = {
  getReport: {
    ...base,
    isAboutItself: true,
    method: "GET",
    path: "/v1/report",
    access: "peers.read",
    license: "exempt",
    summary: "The answering peer's state, its links, and what is wrong on its host",
    query: reportQuery,
    reply: reportSchema,
  },
  createDashboardLink: {
    ...base,
    isAboutItself: true,
    method: "POST",
    path: "/v1/dashboard/links",
    access: "any_token",
    effect: "write",
    license: "exempt",
    summary: "A link that signs one browser in to this peer's dashboard, within 5 minutes",
    body: createDashboardLinkSchema,
    reply: dashboardLinkSchema,
    status: 201,
  },
  trace: {
    ...base,
    isAboutItself: true,
    method: "POST",
    path: "/v1/trace",
    access: "services.write",
    license: "exempt",
    summary: "Follows a connection over the answering peer, and tries each hop for real",
    body: traceRequestSchema,
    reply: traceSchema,
  },
} as const satisfies Record<string, Operation>;
