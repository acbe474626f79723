import type { DataplaneClient, DataplaneIdentity } from "@arctic/dataplane";

/** The part of the control socket's client that the agent's rounds use. */
export type DataplaneLink = Pick<
  DataplaneClient,
  "identity" | "apply" | "observe" | "gateway" | "repairs" | "activity" | "faults" | "devices" | "onClose" | "close"
>;

/**
 * Reads the data plane's identity. Closes the connection on failure, because the next attempt opens a new connection.
 */
export async function identityOf(link: DataplaneLink): Promise<DataplaneIdentity> {
  try {
    return await link.identity();
  } catch (error) {
    link.close();
    throw error;
  }
}
