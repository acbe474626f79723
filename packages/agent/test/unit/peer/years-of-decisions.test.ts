import { createSecret } from "@arctic/client/signing";
import { createClient, type OperatorKey, operatorKeyFrom, revoke, rfc3339FromMs, rotateKey } from "@arctic/core";
import { crypto, newOperator } from "@arctic/testkit/agents/records.ts";
import { expect, it } from "vitest";
import type { WantedDecision } from "../../../src/api/access/decision.ts";
import { sharedClientHandlers } from "../../../src/api/resources/shared-client.ts";
import { systemClock } from "../../../src/base/host/clock.ts";
import { decideOn, loneNode } from "../../helpers/lone-node.ts";

const DAY_MS = 86_400_000;
const inTwentyYears = () => ({ expires_at: rfc3339FromMs(Date.now() + 20 * 365 * DAY_MS) });

it("a client for each job of a CI, revoked after it, never meets a limit", () => {
  const world = loneNode(inTwentyYears());
  const start = Date.now();
  const JOBS = 150;
  for (let job = 0; job < JOBS; job += 1) {
    const now = start + (job * 10 * 365 * DAY_MS) / JOBS;
    const client = newOperator();
    decideOn(world, (by) => createClient(by, client, ["services.write"]), now);
    expect(world.node.cluster.clients.get(client.clientId)?.ended).toBeUndefined();
    decideOn(world, (by) => revoke(by, client.clientId, "job done"), now + 60_000);
  }
  const all = [...world.node.cluster.clients.all()];
  expect(all.filter(({ ended }) => ended === undefined).map(({ clientId }) => clientId)).toEqual([
    world.founder.clientId,
  ]);
});

it("a secret that is replaced each day can be replaced for a year, and only the last two are valid", () => {
  const world = loneNode(inTwentyYears());
  const { clientId } = world.founder;
  const start = Date.now();
  let current: OperatorKey = world.founder;
  const DAYS = 365;
  for (let day = 1; day <= DAYS; day += 1) {
    const now = start + day * DAY_MS;
    const next = operatorKeyFrom(crypto, createSecret(crypto), { clientId });
    decideOn({ ...world, founder: current }, (by) => rotateKey(by, next, [current.keyId]), now);
    current = next;
  }
  const end = start + DAYS * DAY_MS + 1;
  const open = world.node.cluster.clients.get(clientId)?.keys.filter(({ opensUntil }) => opensUntil > end) ?? [];
  expect(open).toHaveLength(2);
  expect(open.at(-1)?.keyId).toBe(current.keyId);
});

it("a secret can be replaced a hundred times a day", async () => {
  const { peer, founder, customerId } = loneNode();
  const rotate = async (body: object) => {
    const decide = ({ sign }: WantedDecision) => sign({ crypto, operator: founder, customerId, now: Date.now() });
    const context = { crypto, clock: systemClock };
    const call = { peer: () => peer, caller: { clientId: founder.clientId }, context, body, decide };
    return sharedClientHandlers.rotateClusterCredentials(call as never);
  };
  for (let count = 0; count < 100; count += 1) expect(await rotate({})).toMatchObject({ type: "reply" });
  const { keys = [] } = peer.node.cluster.clients.get(founder.clientId) ?? {};
  expect(keys).toHaveLength(101);
});
