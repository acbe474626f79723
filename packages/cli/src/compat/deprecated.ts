/** Names and flags of version 0.1. */
import * as Flags from "@oclif/core/flags";

export const OLD_NAMES = { credentialsDelete: ["credentials:revoke"] };

/** Both flags have no effect, because a peer neither admits other peers nor creates credentials. */
export const oldPeersDeleteFlags = { introduced: noLongerNeeded(), credentials: noLongerNeeded() };

function noLongerNeeded() {
  return Flags.boolean({
    deprecated: true,
    summary: "Deprecated. No effect: only operators admit peers and create credentials.",
  });
}
