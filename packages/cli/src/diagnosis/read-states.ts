/** Reads the states that the agent computes. If the agent cannot deliver them, the agent's own functions compute them from its lists. */
import { type AccessMatrix, ApiError, type Client, type Overview } from "@arctic/agent/client";
import { accessMatrixOf, accessOf, overviewOf } from "@arctic/agent/client/portable";
import { readCluster } from "../history/configuration.ts";

export function readOverview(client: Client): Promise<Overview> {
  return client.getOverview().catch(async (error: unknown) => {
    if (!needsLists(error)) throw error;
    const [report, cluster] = await Promise.all([client.getReport(), readCluster(client)]);
    return overviewOf({ ...cluster, report, reports: [report] });
  });
}

export function readAccessMatrix(client: Client, query: Parameters<typeof accessMatrixOf>[1]): Promise<AccessMatrix> {
  return client.getAccessMatrix(query).catch(async (error: unknown) => {
    if (!needsLists(error)) throw error;
    const { networks, rules, devices, services, missing } = await readCluster(client);
    // The agent's refusal names the missing scope.
    if (missing.includes("networks")) await client.allNetworks();
    const access = accessOf(networks, rules, devices);
    return accessMatrixOf({ access, networks, services, check: client.checkAccess }, query);
  });
}

/** An agent before 0.5 lacks the route, and a relayed answer has a size limit. */
function needsLists(error: unknown): boolean {
  return error instanceof ApiError && (error.code === "NOT_FOUND" || error.code === "TOO_LARGE");
}
