import { isDeepStrictEqual } from "node:util";
import type { Bootstrapped, Client } from "@arctic/client";
import type { License } from "@arctic/core";
import type { AgentParts } from "../../../packages/agent/src/agent.ts";
import type { AgentConfig } from "../../../packages/agent/src/index.ts";
import { bootstrapped, clientOf, startTestAgent, type TestAgent, until } from "./agents.ts";
import { type Authority, createAuthority } from "./authority.ts";
import { isBehindNat } from "./layout.ts";

/** A member of a test cluster. Its client authenticates with the first member's shared credential. */
export interface TestMember {
  readonly agent: TestAgent;
  readonly made: Bootstrapped;
  readonly client: Client;
}

/** A fully meshed cluster of agents that run in this process. */
export interface TestCluster {
  readonly authority: Authority;
  readonly license: License;
  readonly members: readonly TestMember[];
  /** Returns the member at the index. Throws if there is no such member. */
  at(index: number): TestMember;
  /** Waits until all members have converged. */
  settle(): Promise<void>;
  remove(): Promise<void>;
}

/** The customer, license and host names of a cluster that is not the test's only one. */
interface Origin {
  readonly authority: Authority;
  readonly license: License;
  readonly prefix: string;
}

/** Starts a cluster. `partsOf` returns each agent's dependencies, and `configOf` returns its settings. */
export async function startLoopbackCluster(
  size: number,
  partsOf: (index: number) => AgentParts = () => ({}),
  configOf: (index: number) => Partial<AgentConfig> = () => ({}),
  origin?: Origin,
): Promise<TestCluster> {
  const authority = origin?.authority ?? createAuthority();
  const license = origin?.license ?? authority.issue();
  const members: TestMember[] = [];
  for (let index = 0; index < size; index += 1) {
    const agent = await startTestAgent(authority.rootsPath, configOf(index), partsOf(index));
    const made = await bootstrapped(agent, license, `${origin?.prefix ?? "peer"}-${index}`);
    members.push({ agent, made, client: clientOf(agent, members[0]?.made ?? made) });
  }
  const at = (index: number): TestMember => {
    const member = members[index];
    if (member === undefined) throw new Error(`the cluster has no member ${index}`);
    return member;
  };
  for (const { agent } of members.slice(1)) await at(0).client.addPeer({ address: agent.address() });
  const cluster: TestCluster = {
    authority,
    license,
    members,
    at,
    settle: async () => {
      await until("the cluster has converged", async () => {
        const all = await Promise.all(members.map(({ client }) => client.getStatus().catch(() => undefined)));
        return all.every((status) => status?.converged === true && status.totals.members === size);
      });
    },
    remove: async () => {
      for (const { client } of members) client.close();
      for (const { agent } of members) await agent.remove();
      if (origin === undefined) authority.remove();
    },
  };
  await cluster.settle();
  for (const [index, { agent, made, client }] of members.entries()) {
    if (!isBehindNat(index)) continue;
    client.close();
    await agent.moveBehindNat();
    members[index] = { agent, made, client: clientOf(agent, at(0).made) };
    await cluster.settle();
  }
  return cluster;
}

/** Waits until two members hold the same records. Returns at once if either does not answer, or has no link. */
export async function untilInStep(one: Client, other: Client): Promise<void> {
  await until("both members hold the same records", async () => {
    const [first, second] = await Promise.all([one, other].map((client) => client.getStatus().catch(() => undefined)));
    return !first?.totals.connected || !second?.totals.connected || isDeepStrictEqual(first.hashes, second.hashes);
  });
}
