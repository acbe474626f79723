import * as nodeCrypto from "node:crypto";
import { join } from "node:path";
import type { Bootstrapped } from "@arctic/client";
import {
  admitPeer,
  createId,
  createIdentity,
  cryptoFromNode,
  type Identity,
  issueRecord,
  type JsonObject,
  rfc3339FromMs,
  type SignedRecord,
} from "@arctic/core";
import { bootstrapped, startTestAgent, type TestAgent } from "@arctic/testkit/agents/agents.ts";
import type { Authority } from "@arctic/testkit/agents/authority.ts";
import { operatorOf } from "@arctic/testkit/agents/tokens.ts";
import { openSqliteStore } from "../../packages/agent/src/storage/store/sqlite-store.ts";

const crypto = cryptoFromNode(nodeCrypto);

export interface Filled {
  readonly agent: TestAgent;
  readonly made: Bootstrapped;
}

/**
 * A stopped agent whose disk holds the records of a large cluster: unreachable members and their services. Start the
 * agent with `restart`.
 */
export async function filledAgent(authority: Authority, peers: number, services: number): Promise<Filled> {
  const license = authority.issue({ max_nodes: peers + 100, max_services: services + 100 });
  const agent = await startTestAgent(authority.rootsPath, { logLevel: "error" }, { writeLog: () => undefined });
  const made = await bootstrapped(agent, license, "filled");
  await agent.agent.stop();
  const store = openSqliteStore(join(agent.config.stateDir, "arctic.sqlite"));
  store.commit({ records: recordsOf(made, authority.customerId, peers, services) });
  store.close();
  return { agent, made };
}

function recordsOf(
  made: Bootstrapped,
  customerId: Authority["customerId"],
  peers: number,
  services: number,
): SignedRecord[] {
  const now = Date.now() - 60_000;
  const at = rfc3339FromMs(now);
  const by = { crypto, operator: operatorOf(made), customerId, now };
  const owners = Array.from({ length: peers }, () => createIdentity(crypto, now));
  const write = (owner: Identity, kind: string, id: string, body: JsonObject) =>
    issueRecord(crypto, owner, { kind, id, version: now * 1024, customerId }, { body });
  return [
    ...owners.map((owner) => admitPeer(by, owner.peerId)),
    ...owners.map((owner, index) =>
      write(owner, "peer", owner.peerId, {
        name: `host ${index}`,
        description: "",
        // Reserved for documentation (RFC 5737), so no host answers.
        addresses: ["192.0.2.1:8080"],
        api_access: "full",
        cluster_id: made.cluster_id,
        tls_fingerprint: fingerprintOf(index),
        agent_version: "0.2.0",
        created_at: at,
      }),
    ),
    ...Array.from({ length: services }, (_, index) => {
      const owner = owners[index % owners.length];
      if (owner === undefined) throw new Error("a service needs an owner");
      return write(owner, "service", createId("svc", crypto, now), {
        name: `service ${index}`,
        target_peer_id: made.peer_id,
        transport_type: "tcp",
        requires_interface: false,
        fully_transparent: false,
        bandwidth_limit_mbps: 0,
        routes: [{ route_id: 1, priority: 0, dest_cidr: `10.${(index >> 8) & 255}.${index & 255}.0/24` }],
        created_at: at,
      });
    }),
  ];
}

/** Starts at 1, because a fingerprint of zeros marks a follower. */
function fingerprintOf(index: number): string {
  return (index + 1).toString(16).padStart(64, "0");
}
