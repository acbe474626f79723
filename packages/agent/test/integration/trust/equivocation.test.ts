import { createId, issueRecord, rfc3339FromMs } from "@arctic/core";
import { bootstrapped, clientOf, until } from "@arctic/testkit/agents/agents.ts";
import { crypto, foundedFor, newIdentity } from "@arctic/testkit/agents/records.ts";
import { operatorOf } from "@arctic/testkit/agents/tokens.ts";
import { expect, it, vi } from "vitest";
import { systemClock } from "../../../src/base/host/clock.ts";
import { startBareMember } from "../../helpers/bare-member.ts";
import { loneAgent } from "../../helpers/lone-agent.ts";

const lone = loneAgent();

it("log, status, health and metrics report an owner that signed two contents with one version", async () => {
  const { agent, authority } = lone;
  const license = authority.issue();
  const made = await bootstrapped(agent, license, "witness");
  const identity = newIdentity();
  const cluster = foundedFor(identity.peerId, operatorOf(made), license.customer_id, made.peer_id);
  const member = startBareMember({ identity, license, authority, cluster });
  const client = clientOf(agent, made);
  try {
    const say = await member.linkTo(agent.address(), made.peer_id);
    const head = {
      kind: "service",
      id: createId("svc", crypto, Date.now()),
      version: Date.now() * 1024,
      customerId: license.customer_id,
    };
    const twins = ["one", "two"].map((name) =>
      issueRecord(crypto, identity, head, {
        body: {
          name,
          target_peer_id: made.peer_id,
          transport_type: "tcp",
          requires_interface: false,
          fully_transparent: false,
          bandwidth_limit_mbps: 0,
          routes: [],
          created_at: rfc3339FromMs(Date.now()),
        },
      }),
    );
    say({ type: "push", records: twins });
    const { equivocations } = await until("the second one was seen", async () => {
      const status = await client.getStatus();
      return status.equivocations.count === 1 ? status : undefined;
    });
    expect(JSON.stringify(equivocations.latest)).toContain(identity.peerId);
    expect((await client.getReady()).checks).toContainEqual({
      name: "records",
      status: "warning",
      reason: expect.stringMatching(/two different records with the same version, 1 times: was a host cloned/),
    });
    const line = agent.logLines.find((text) => text.includes('"registry.equivocation"')) ?? "{}";
    expect(JSON.parse(line)).toMatchObject({ level: "error" });
    expect(line).toContain(head.id);
    expect(await client.getMetrics()).toMatch(/^arctic_equivocations_total 1$/m);
    expect(await client.allServices()).toHaveLength(1);

    // The warning ends an hour after the last conflict.
    vi.spyOn(systemClock, "elapsedMs").mockReturnValue(systemClock.elapsedMs() + 3_600_000);
    expect((await client.getReport()).problems?.map(({ code }) => code)).not.toContain("records_conflict");
  } finally {
    vi.restoreAllMocks();
    client.close();
    member.stop();
  }
});
