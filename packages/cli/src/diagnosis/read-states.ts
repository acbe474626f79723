/**
 * Reads the states that the agent computes. If they are too large to be relayed, the CLI computes them from the agent's
 * lists with the same functions.
 */
import { type AccessMatrix, ApiError, type Client, type Overview } from "@arctic/client";
import { accessMatrixOf, accessOf, overviewOf } from "@arctic/controlplane";
import { readCluster } from "../history/configuration.ts";

export function readOverview(client: Client): Promise<Overview> {
  return client.getOverview().catch(async (error: unknown) => {
    if (!needsLists(error)) throw error;
    const [report, cluster] = await Promise.all([client.getReport(), readCluster(client)]);
    return overviewOf({ ...cluster, report, reports: [report] });
  });
}

export function readAccessMatrix(client: Client, query: MatrixQuery): Promise<AccessMatrix> {
  return client.getAccessMatrix(query).catch((error: unknown) => {
    if (!needsLists(error)) throw error;
    return matrixFromLists(client, query);
  });
}

type MatrixQuery = Parameters<typeof accessMatrixOf>[1];

async function matrixFromLists(client: Client, query: MatrixQuery): Promise<AccessMatrix> {
  const { networks, rules, devices, servers, services, missing } = await readCluster(client);
  // Repeat the request so that it throws the agent's error, which names the missing scope.
  if (missing.includes("networks")) await client.allNetworks();
  const access = accessOf(networks, rules, devices, servers);
  return accessMatrixOf({ access, networks, services, check: client.checkAccess }, query);
}

function needsLists(error: unknown): boolean {
  return error instanceof ApiError && error.code === "TOO_LARGE";
}
