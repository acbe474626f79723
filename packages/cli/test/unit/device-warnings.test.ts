import { expect, it } from "vitest";
import { enforcementWarnings } from "../../src/devices/warnings.ts";

const hq = { id: "peer_hq", name: "hq", is_local: true } as const;
const shop = { id: "peer_shop", name: "shop", is_local: false, is_down: true } as const;

it.each([
  { gateway: hq, old: [], expected: [] },
  { gateway: shop, old: [], expected: ["the gateway shop is down"] },
  { gateway: hq, old: [{ peer_id: shop.id, name: shop.name }], expected: ["on shop is too old"] },
  { gateway: hq, old: undefined, expected: ["on hq is too old"] },
])("a revocation at $gateway.name warns of $expected", ({ gateway, old, expected }) => {
  const warnings = enforcementWarnings([{ peer_id: gateway.id }], [hq, shop], { peers_without_revocations: old });
  expect(warnings).toEqual(expected.map((text) => expect.stringContaining(text)));
});
