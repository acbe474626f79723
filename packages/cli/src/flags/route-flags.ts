import { type RouteInput, routeInputSchema } from "@arctic/agent/client";
import { parseCidr } from "@arctic/core";
import * as Flags from "@oclif/core/flags";
import { usageFailure } from "../host/failure.ts";

export const routeFlags = {
  priority: Flags.integer({
    helpValue: "NUMBER",
    summary: "Of several exits for the same networks, the highest priority is used first.",
  }),
  weight: Flags.integer({
    min: 1,
    max: 100,
    helpValue: "NUMBER",
    summary: "Share of the clients, if several exits have the same networks and priority.",
  }),
  "source-cidr": Flags.string({ helpValue: "CIDR", summary: "Network that the traffic comes from." }),
  "dest-cidr": Flags.string({ helpValue: "CIDR", summary: "Network that the traffic goes to." }),
};

/** Throws a usage failure if a CIDR is not canonical or both are missing. */
export function routeFrom(given: RouteInput): RouteInput {
  const { source_cidr, dest_cidr } = given;
  if (source_cidr === undefined && dest_cidr === undefined) {
    throw usageFailure("a route needs a source or a destination network.", "Add --source-cidr, --dest-cidr or both.");
  }
  for (const [flag, cidr] of [["--source-cidr", source_cidr] as const, ["--dest-cidr", dest_cidr] as const]) {
    if (cidr !== undefined && parseCidr(cidr) === undefined) {
      throw usageFailure(
        `${flag} ${cidr} is not a canonical CIDR.`,
        "Use the network address and its prefix length, such as 10.0.0.0/8 or fd00::/48.",
      );
    }
  }
  const parsed = routeInputSchema.safeParse(given);
  if (parsed.success) return parsed.data;
  throw usageFailure(`the route is wrong: ${parsed.error.issues[0]?.message}.`);
}
