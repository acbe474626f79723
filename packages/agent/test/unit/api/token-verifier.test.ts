import { signToken } from "@arctic/client/signing";
import { createClient, revoke, rotateKey, type Scope } from "@arctic/core";
import { crypto, newOperator } from "@arctic/testkit/agents/records.ts";
import { beforeEach, describe, expect, it } from "vitest";
import { TokenVerifier } from "../../../src/api/access/token.ts";
import { decideOn, loneNode } from "../../helpers/lone-node.ts";

const NOW = Date.now();
const HOUR = { ttlSeconds: 3600, tokenId: "a-token-of-a-test" };

describe("a token that is valid for every request", () => {
  const operator = newOperator();
  let world: ReturnType<typeof loneNode>;
  let verifier: TokenVerifier;
  const token = signToken(crypto, operator, HOUR, NOW);
  const check = (now = NOW) => verifier.verify(world.peer, token, now);
  const tokenWith = (scopes: readonly Scope[]) => signToken(crypto, operator, { ...HOUR, scopes }, NOW);

  beforeEach(async () => {
    world = loneNode();
    verifier = new TokenVerifier();
    decideOn(world, (by) => createClient(by, operator, ["peers.read", "services.read"]));
    expect(await check()).toMatchObject({ clientId: operator.clientId, scopes: ["peers.read", "services.read"] });
  });

  it("ends on time", async () => {
    await check(NOW + 3_600_000 + 20_000);
    await expect(check(NOW + 3_600_000 + 31_000)).rejects.toMatchObject({ code: "TOKEN_EXPIRED" });
  });

  it("has at most its client's scopes, or fewer on request", async () => {
    expect((await verifier.verify(world.peer, tokenWith(["services.read", "admin"]), NOW)).scopes).toEqual([
      "services.read",
    ]);
    expect((await verifier.verify(world.peer, tokenWith(["credentials.write"]), NOW)).scopes).toEqual([]);
  });

  it("gives its caller no other client's key, although that client's token has the same id", async () => {
    verifier.keepOperator(HOUR.tokenId, world.founder, NOW);
    expect((await check()).operator).toBeUndefined();
    verifier.keepOperator(HOUR.tokenId, operator, NOW);
    expect((await check()).operator).toBe(operator);
  });

  it("ends with its client, and says who ended it", async () => {
    decideOn(world, (by) => revoke(by, operator.clientId, "test"));
    await expect(check()).rejects.toMatchObject({
      code: "UNAUTHORIZED",
      message: expect.stringContaining(`revoked by ${world.founder.clientId}`),
    });
  });

  it("ends with its key when a rotation ends the old key at once", async () => {
    const founders = signToken(crypto, world.founder, HOUR, NOW);
    await verifier.verify(world.peer, founders, NOW);
    const next = { ...newOperator(), clientId: world.founder.clientId };
    const rotation = { ...next, keyId: `rot_${next.keyId.slice(4)}` as const };
    decideOn(world, (by) => rotateKey(by, rotation, [world.founder.keyId], 0));
    await expect(verifier.verify(world.peer, founders, Date.now() + 1)).rejects.toMatchObject({
      code: "UNAUTHORIZED",
      message: expect.stringContaining("was replaced"),
    });
    await verifier.verify(world.peer, signToken(crypto, rotation, HOUR, NOW), Date.now());
  });

  it("is refused if its signature is wrong", async () => {
    const wrong = `${token.slice(0, -4)}AAAA`;
    await expect(verifier.verify(world.peer, wrong, NOW)).rejects.toMatchObject({ code: "UNAUTHORIZED" });
  });
});
