import { startTestAgent, type TestAgent } from "@arctic/testkit/agents/agents.ts";
import { type Authority, createAuthority } from "@arctic/testkit/agents/authority.ts";
import { afterAll, beforeAll } from "vitest";

/** An agent that does not belong to a cluster yet, and the authority whose licenses the agent accepts. */
export interface LoneAgent {
  readonly authority: Authority;
  readonly agent: TestAgent;
}

/** Returns an agent that all tests of the suite share, from `beforeAll` until the last test ends. */
export function loneAgent(): LoneAgent {
  const authority = createAuthority();
  let agent: TestAgent | undefined;
  beforeAll(async () => {
    agent = await startTestAgent(authority.rootsPath);
  });
  afterAll(async () => {
    await agent?.remove();
    authority.remove();
  });
  return {
    authority,
    get agent() {
      if (agent === undefined) throw new Error("the agent is there once beforeAll has run");
      return agent;
    },
  };
}
