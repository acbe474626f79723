import { markText } from "../desired/mark.ts";
import type { Ruleset } from "../desired/ruleset.ts";
import type { Chain } from "./nft-objects.ts";

/**
 * Restricts a service to the connections that the plan lists for it. Each such service has a chain for each direction,
 * which returns for those connections and stops all others. The chains see every packet, so deleting a rule ends its flows.
 */

type Limited = Ruleset["limitedServices"][number];

type Toward = "server" | "client";

const chainOf = ({ serviceId }: Limited, toward: Toward): string => `${serviceId}_to_${toward}`;

/** The rule that checks a packet whose service is known: from its mark if it enters, and otherwise from its flow. */
export function checkService({ limitedServices }: Ruleset, role: Limited["role"], toward: Toward = "server"): string[] {
  const jumps = limitedServices
    .filter((one) => one.role === role)
    .map((one) => `${markText(one.mark)} : jump ${chainOf(one, toward)}`);
  const mark = role === "entry" && toward === "server" ? "meta mark" : "ct mark";
  return jumps.length === 0 ? [] : [`${mark} vmap { ${jumps.join(", ")} }`];
}

export function limitChains(
  { limitedServices }: Ruleset,
  conditionsOf: (matches: Limited["matches"], toward: Toward) => string[],
): Chain[] {
  return limitedServices.flatMap((service) => {
    const chain = (toward: Toward, refusal: readonly string[]): Chain => ({
      name: chainOf(service, toward),
      rules: [
        "ct state related return",
        ...conditionsOf(service.matches, toward).map((condition) => `${condition} return`),
        ...refusal,
      ],
    });
    return [chain("server", REFUSALS[service.role]), chain("client", ["jump denied", "drop"])];
  });
}

const REFUSALS = {
  // A server's answer from another port can match a service's route back to the client.
  entry: ["ct mark @exit_flows goto replies", "jump denied", "goto refused"],
  exit: ["jump denied", "goto exit_denied"],
} as const;
