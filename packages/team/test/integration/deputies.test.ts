import type { ClientId } from "@arctic/core";
import type { InviteOptions, Team } from "@arctic/team";
import { describe, expect, it } from "vitest";
import * as z from "zod";
import { LOOPBACK, openForTest } from "../support/teams.ts";

const collections = { notes: z.string() };
type Device = Team<typeof collections>;

async function join(inviter: Device, name: string, options: InviteOptions = {}): Promise<Device> {
  const team = await openForTest({ collections, name, listen: LOOPBACK, invite: inviter.invite(options) });
  await team.synced();
  return team;
}

const namesAt = (team: Device) => team.members().flatMap(({ devices }) => devices.map(({ name }) => name));

describe("a deputy", () => {
  it("removes the founder's lost device, which then decides nothing, and acts for the founder", async () => {
    const anna = await openForTest({ collections, name: "anna", listen: LOOPBACK });
    const carl = await join(anna, "carl");
    const ben = await join(anna, "ben", { as: "admin" });
    const phone = await join(ben, "phone", { as: "device" });
    const emil = await join(ben, "emil", { as: "admin" });
    await anna.notes.put("n", "by anna");
    await phone.notes.until((items) => items.length === 1);
    await expect(emil.remove(anna.device)).rejects.toThrow("founder's own admins");
    await expect(phone.remove(carl.me)).rejects.toThrow("only members that you invited");

    anna.setOnline(false);
    await phone.remove(anna.device, "lost");
    await expect.poll(() => [ben, carl, emil].map((team) => namesAt(team).includes("anna"))).not.toContain(true);
    await anna.remove(ben.me, "by the finder");
    anna.setOnline(true);
    await expect.poll(() => anna.core.node.cluster.standing).toBe("revoked");

    await ben.remove(carl.me);
    const dora = await join(ben, "dora", { as: "admin" });
    await dora.remove(ben.me);
    expect([namesAt(dora), dora.notes.get("n")]).toEqual([["emil", "dora"], "by anna"]);
  });

  it("loses the founder's key when it is removed, and so does its unused invite", async () => {
    const anna = await openForTest({ collections, name: "anna", listen: LOOPBACK });
    const ben = await join(anna, "ben", { as: "admin" });
    const unused = anna.invite({ as: "admin" });
    ben.invite({ as: "device" });
    await ben.synced();
    const foundersKeys = () => anna.core.node.cluster.clients.get(anna.me as ClientId)?.keys ?? [];
    const before = foundersKeys().map(({ keyId }) => keyId);
    await anna.remove(unused);
    await anna.remove(ben.me);
    const valid = foundersKeys().filter(
      ({ keyId, decidesUntil }) => before.includes(keyId) && decidesUntil === Number.POSITIVE_INFINITY,
    );
    expect([before.length, valid.map(({ keyId }) => keyId)]).toEqual([5, [anna.me]]);
  });
});
