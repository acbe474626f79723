import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import type { Bootstrapped } from "@arctic/client";
import type { Operation } from "@arctic/client/schema";
import { OPERATIONS, type OperationName } from "@arctic/client/schema";
import { createId, type LicenseState, rfc3339FromMs } from "@arctic/core";
import { bootstrapped, clientOf } from "@arctic/testkit/agents/agents.ts";
import { crypto, newOperator } from "@arctic/testkit/agents/records.ts";
import { beforeAll, describe, expect, it } from "vitest";
import { loneAgent } from "../../helpers/lone-agent.ts";

const DAY_MS = 86_400_000;
// Skip `removeSelf`, which would break the tests of the other routes, and `bootstrap`, which has already run.
const rows = (Object.entries(OPERATIONS) as [OperationName, Operation][]).filter(
  ([name]) => name !== "removeSelf" && name !== "bootstrap",
);

describe("an expired license", () => {
  const lone = loneAgent();
  let made: Bootstrapped;
  beforeAll(async () => {
    made = await bootstrapped(lone.agent, lone.authority.issue(), "late");
  });

  /**
   * Restarts the agent as if it had run for months: stores the given license state and an expired license that is
   * signed by the same root.
   */
  const restartIn = async (state: LicenseState, daysAgo: number) => {
    await lone.agent.agent.stop();
    const license = lone.authority.issue({
      license_id: made.license_id,
      issued_at: rfc3339FromMs(Date.now() - 400 * DAY_MS),
      expires_at: rfc3339FromMs(Date.now() - daysAgo * DAY_MS),
    });
    const database = new DatabaseSync(join(lone.agent.config.stateDir, "arctic.sqlite"));
    const put = database.prepare(
      "INSERT INTO fact VALUES (?, ?) ON CONFLICT (name) DO UPDATE SET document = excluded.document",
    );
    put.run("license", JSON.stringify(license));
    put.run("flags", JSON.stringify({ license: { state, behindMs: 0 } }));
    database.close();
    await lone.agent.restart();
    const client = clientOf(lone.agent, made);
    const { access_token } = await client.getToken();
    expect((await client.getLicense()).state).toBe(state);
    client.close();
    return access_token;
  };
  const codeOf = async (operation: Operation, token: string) => {
    const path = operation.path
      .replace("{peer_id}", made.peer_id)
      .replace("{service_id}", createId("svc", crypto, Date.now()))
      .replace("{route_id}", "1")
      .replace("{client_id}", newOperator().clientId);
    const abort = new AbortController();
    const response = await fetch(`http://${lone.agent.address()}${path}`, {
      method: operation.method,
      headers: { authorization: `Bearer ${token}` },
      signal: abort.signal,
    });
    if (response.headers.get("content-type") === "text/event-stream") {
      abort.abort();
      return "stream";
    }
    const text = await response.text();
    return response.status === 422 ? JSON.parse(text).code : String(response.status);
  };

  it.each([
    ["read_only", 20, (operation: Operation) => operation.license === "needed" && operation.effect === "write"],
    ["suspended", 60, (operation: Operation) => operation.license === "needed"],
  ] as const)("refuses, when %s, what its row says and nothing else", async (state, daysAgo, isRefused) => {
    const token = await restartIn(state, daysAgo);
    for (const [name, operation] of rows) {
      const code = await codeOf(operation, token);
      expect([name, code === "LICENSE_EXPIRED", code]).toEqual([name, isRefused(operation), code]);
    }
  });

  it("is replaced by its successor at once", async () => {
    await restartIn("suspended", 60);
    const client = clientOf(lone.agent, made);
    await expect(client.getHistory()).rejects.toMatchObject({ status: 422, code: "LICENSE_EXPIRED" });
    expect(await client.putLicense(lone.authority.issue({ license_id: made.license_id }))).toMatchObject({
      state: "valid",
    });
    expect(await client.allServices()).toEqual([]);
    expect((await client.rotateClusterCredentials()).client_secret).toMatch(/^sec_/);
    client.close();
  });
});
