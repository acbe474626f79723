import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { Bootstrapped } from "@arctic/client";
import { createClient, revoke } from "@arctic/core";
import { bootstrapped } from "@arctic/testkit/agents/agents.ts";
import { crypto, newOperator } from "@arctic/testkit/agents/records.ts";
import { beforeAll, expect, it } from "vitest";
import { loneAgent } from "../../helpers/lone-agent.ts";
import { sendRaw } from "../../helpers/network/raw-request.ts";

const lone = loneAgent();
let made: Bootstrapped;
let token: string;
beforeAll(async () => {
  made = await bootstrapped(lone.agent, lone.authority.issue(), "guarded");
  token = readFileSync(join(lone.agent.config.stateDir, "recovery.token"), "utf8").trim();
});

it("works after many wrong ones from the same address, which add at most one log line a second", async () => {
  const { agent } = lone;
  const statusWith = async (text: string) =>
    (await fetch(`http://${agent.address()}/v1/peers`, { headers: { "x-arctic-recovery": text } })).status;
  const startedAt = Date.now();
  const statuses = new Set<number>();
  for (let tries = 0; tries < 50; tries += 1) statuses.add(await statusWith(`guess-${tries}`));
  const seconds = Math.ceil((Date.now() - startedAt) / 1_000);
  expect([...statuses]).toEqual([401]);
  expect(await statusWith(token)).toBe(200);
  const linesOf = (event: string) => agent.logLines.filter((line) => line.includes(`"${event}"`)).length;
  expect(linesOf("api.recovery_used")).toBe(1);
  expect(linesOf("api.recovery_refused")).toBeGreaterThan(0);
  expect(linesOf("api.recovery_refused")).toBeLessThanOrEqual(seconds);
});

it("cannot sign decisions", async () => {
  const { agent } = lone;
  const operator = newOperator();
  const by = { crypto, operator, customerId: made.customer_id, now: Date.now() };
  const attempts = [
    ["POST", "/v1/credentials", createClient(by, operator, ["admin"])],
    ["DELETE", `/v1/credentials/${made.client_id}`, revoke(by, made.client_id, "taken over")],
  ] as const;
  const codes: string[] = [];
  for (const [method, path, decision] of attempts)
    for (const signed of [undefined, Buffer.from(JSON.stringify(decision)).toString("base64url")]) {
      const headers = { "x-arctic-recovery": token, ...(signed === undefined ? {} : { "x-arctic-decision": signed }) };
      const { status, code } = await sendRaw(agent, {
        method,
        path,
        headers,
        ...(method === "POST" && { body: '{"scopes":["admin"]}' }),
      });
      codes.push(`${status} ${code}`);
    }
  expect(codes).toEqual(attempts.flatMap(() => ["422 SIGNATURE_NEEDED", "403 FORBIDDEN"]));
});
