/**
 * Reads the states that the agent computes. If the agent cannot deliver them, the CLI computes them from the agent's
 * lists with the same functions.
 */
import { type AccessMatrix, ApiError, type Client, type Overview } from "@arctic/client";
import { isUnknownRoute } from "@arctic/client/portable";
import { accessMatrixOf, accessOf, overviewOf } from "@arctic/controlplane";
import { readNetwork } from "@arctic/core/readers";
import { searchesByAddress } from "../compat/single-changes.ts";
import { readCluster } from "../history/configuration.ts";

export function readOverview(client: Client): Promise<Overview> {
  return client.getOverview().catch(async (error: unknown) => {
    if (!needsLists(error)) throw error;
    const [report, cluster] = await Promise.all([client.getReport(), readCluster(client)]);
    return overviewOf({ ...cluster, report, reports: [report] });
  });
}

export async function readAccessMatrix(client: Client, query: MatrixQuery): Promise<AccessMatrix> {
  const matrix = await client.getAccessMatrix(query).catch((error: unknown) => {
    if (!needsLists(error)) throw error;
  });
  if (matrix === undefined) return matrixFromLists(client, query);
  const hasAddress = [query.from, query.to].some((search) => readNetwork(search).ok);
  return hasAddress && !searchesByAddress(await client.getAccess()) ? matrixFromLists(client, query) : matrix;
}

type MatrixQuery = Parameters<typeof accessMatrixOf>[1];

async function matrixFromLists(client: Client, query: MatrixQuery): Promise<AccessMatrix> {
  const { networks, rules, devices, servers, services, missing } = await readCluster(client);
  // Repeat the request so that it throws the agent's error, which names the missing scope.
  if (missing.includes("networks")) await client.allNetworks();
  const access = accessOf(networks, rules, devices, servers);
  return accessMatrixOf({ access, networks, services, check: client.checkAccess }, query);
}

/**
 * Returns true if the CLI must compute the state itself: the agent may lack the API route, and relayed answers have a
 * size limit.
 */
function needsLists(error: unknown): boolean {
  return isUnknownRoute(error) || (error instanceof ApiError && error.code === "TOO_LARGE");
}
