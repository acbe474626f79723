import type { RouteInput } from "@arctic/client";
import { readNetwork } from "@arctic/core/readers";
import * as Flags from "@oclif/core/flags";
import { usageFailure, valueFrom } from "../host/failure.ts";
import { integerFlag } from "../oclif/read-flags.ts";

export const routeFlags = {
  priority: integerFlag({
    min: -1_000_000,
    max: 1_000_000,
    helpValue: "NUMBER",
    summary: "If several exits serve the same networks, the highest priority is used first.",
  }),
  weight: integerFlag({
    min: 1,
    max: 100,
    helpValue: "NUMBER",
    summary: "Share of the clients, if several exits have the same networks and priority.",
  }),
  "source-cidr": Flags.string({ helpValue: "CIDR", summary: "Network that the traffic comes from." }),
  "dest-cidr": Flags.string({ helpValue: "CIDR", summary: "Network that the traffic goes to." }),
};

/** Validates a route. Throws a usage failure if a network is invalid or both networks are missing. */
export function routeFrom(given: RouteInput): RouteInput {
  const { source_cidr, dest_cidr } = given;
  if (source_cidr === undefined && dest_cidr === undefined) {
    throw usageFailure("a route needs a source or a destination network.", "Add --source-cidr, --dest-cidr or both.");
  }
  return {
    ...given,
    source_cidr: source_cidr === undefined ? undefined : valueFrom("--source-cidr", source_cidr, readNetwork),
    dest_cidr: dest_cidr === undefined ? undefined : valueFrom("--dest-cidr", dest_cidr, readNetwork),
  };
}
