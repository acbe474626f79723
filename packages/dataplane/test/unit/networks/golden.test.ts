import { describe, expect, test } from "vitest";
import { commandsText, tablesText } from "../support/kernel-text.ts";
import { GATEWAYS, stateOfGateway } from "./gateways.ts";

describe.each(Object.entries(GATEWAYS))("the gateway %s", (name, gateway) => {
  test("gets these nftables tables", async () => {
    await expect(tablesText(stateOfGateway(gateway))).toMatchFileSnapshot(`../golden/${name}.nft`);
  });

  test("gets these interfaces, addresses, routes, rules and settings", async () => {
    await expect(commandsText(stateOfGateway(gateway), gateway.links)).toMatchFileSnapshot(`../golden/${name}.ip`);
  });
});
