/** Serves agents of 0.3 to 0.5, which take one change in each request. The order of the changes matters to them. */
import type { AccessStatus, Client, PolicyChange } from "@arctic/client";
import { EXIT, Failure } from "../host/failure.ts";
import { explainNoBypass } from "./old-agents.ts";
import { namesUnknownTo } from "./unknown-fields.ts";

export function takesChangeSets({ peers_without_change_sets }: AccessStatus): boolean {
  return peers_without_change_sets !== undefined;
}

/** Whether the agent's matrix finds the network around an address. A 0.5 agent only compares texts. */
export function searchesByAddress(status: AccessStatus): boolean {
  return takesChangeSets(status);
}

/** Whether a compose file can rename a network. A 0.3 peer would keep the old name, and the API does not tell it from 0.4. */
export function takesRenames(status: AccessStatus): boolean {
  return takesChangeSets(status) && status.peers_without_revocations?.length === 0;
}

export async function sendAlone(client: Client, changes: readonly PolicyChange[]): Promise<void> {
  for (const change of changes) await send(client, change);
}

function send(client: Client, change: PolicyChange): Promise<unknown> {
  if (change.type === "device_range" && change.value !== null) return client.putDeviceRange(change.value.cidr);
  if (
    change.type === "device_range" ||
    change.type === "revoked_key" ||
    change.type === "suspension" ||
    change.type === "delegation" ||
    change.type === "block"
  )
    throw new Failure(
      EXIT.general,
      "PEER_OUTDATED",
      `the agent at ${client.currentEndpoint()} is too old for this ${change.type}.`,
      {
        next: "Upgrade Arctic there, or name an upgraded agent with --url.",
      },
    );
  if (change.type === "server" || change.type === "domain" || change.type === "cluster_domain")
    throw namesUnknownTo(client.currentEndpoint());
  const writer = change.if_new === true ? client.ifNew() : client.ifMatch(change.if_match);
  switch (change.type) {
    case "device_defaults":
      return writer.putDeviceDefaults(change.value);
    case "network":
      return change.value ? writer.putNetwork(change.name, change.value) : writer.deleteNetwork(change.name);
    case "failover":
      return change.value ? writer.putFailover(change.name, change.value) : writer.deleteFailover(change.name);
    case "device": {
      const { name, value, reinstate = false } = change;
      return value ? writer.putDevice(name, value, { reinstate }) : writer.deleteDevice(name);
    }
    case "rule": {
      const { name, value } = change;
      if (value === null) return writer.deleteRule(name);
      return writer.putRule(name, value).catch((error: unknown) => explainNoBypass(error, value));
    }
  }
}
