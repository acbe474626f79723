import { describeUnlessMissing } from "@arctic/testkit/base/needs.ts";
import { sampleOrAll } from "@arctic/testkit/base/repeats.ts";
import { missingForWorld } from "@arctic/testkit/hosts/world.ts";
import { expect, test } from "vitest";
import { compare, type Scenario, scenarioText } from "./compare.ts";
import { ALL_CONFIGURATIONS, type ConfigurationName } from "./configurations.ts";
import { sampleOf } from "./sample.ts";

const names = Object.keys(ALL_CONFIGURATIONS) as ConfigurationName[];

/** The exit loses its address while a server still sends to it, and a wide route leads to the uplink. */
const LOST_ADDRESS: Scenario = {
  entry: "blank",
  exit: "wide-route",
  layout: "gateways",
  routes: "everything",
  configured: "after",
  event: "exit-address-gone",
  mode: "masquerading",
  dialled: "primary",
};

/**
 * The exit's firewall assigns a helper, so the client's connections have no conntrack zone. A flush must
 * not change that.
 */
const RELOADED_HELPER: Scenario = {
  entry: "blank",
  exit: "shorewall",
  layout: "gateways",
  routes: "destination",
  configured: "after",
  event: "firewall-reload",
  mode: "transparent",
  dialled: "primary",
};

/** Both gateways have the same address on a VPN, and the exit sends its ICMP errors from it. */
const SAME_ADDRESS: Scenario = {
  entry: "wg-quick",
  exit: "wg-quick",
  layout: "one-armed",
  routes: "source-and-destination",
  configured: "before",
  event: "rules-flushed",
  mode: "transparent",
  dialled: "primary",
};

/** The exit does not track the server's port, and no route names the clients. */
const UNTRACKED: Scenario = {
  entry: "notrack",
  exit: "notrack",
  layout: "gateways",
  routes: "destination",
  configured: "before",
  event: "rules-flushed",
  mode: "transparent",
  dialled: "primary",
};

/** The router of the entry's LAN has a stateful firewall, and the entry a strict reverse path filter. */
const BESIDE_ROUTER: Scenario = {
  entry: "strict",
  exit: "blank",
  layout: "beside-router",
  routes: "destination",
  configured: "before",
  event: "firewall-reload",
  mode: "masquerading",
  dialled: "primary",
};

const SCENARIOS = [BESIDE_ROUTER, ...sampleOf(1, 3, names), LOST_ADDRESS, RELOADED_HELPER, UNTRACKED, SAME_ADDRESS];

describeUnlessMissing(await missingForWorld(), "Arctic beside plain routing", () => {
  // `npm run compare -- --count 1 WORDS` repeats a scenario by the words of its title.
  test.each(sampleOrAll(SCENARIOS).map((scenario) => [scenarioText(scenario), scenario] as const))(
    "clients and servers see no difference with %s",
    async (_, scenario) => expect(await compare(scenario)).toEqual([]),
    240_000,
  );
});
