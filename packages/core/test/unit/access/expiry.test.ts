import { expect, test } from "vitest";
import { Access, matchesAt, type Network, type Rule } from "../../../src/access.ts";
import type { PeerId } from "../../../src/identity/id.ts";

const networks: Network[] = ["hq", "shop"].map((name, at) => ({
  name,
  cidr: `10.${at}.0.0/24`,
  peer_ids: [`peer_${name}` as PeerId],
  groups: [],
  masquerade: false,
}));
const web: Rule = { name: "web", from: ["shop"], to: ["hq"], ports: ["tcp/80"] };
const repair: Rule = { ...web, name: "repair", ports: ["tcp/22"], expires_at: "2099-01-01T00:00:00.000Z" };
const access = new Access(networks, [web, repair]);

test("a rule that expires is not merged with a lasting rule between the same networks", () => {
  const matches = matchesAt(access.rules, new Set(access.networks));
  expect(matches.map(({ ports, expires_at }) => [ports?.map(({ first }) => first), expires_at])).toEqual([
    [[80], undefined],
    [[22], repair.expires_at],
  ]);
});
