import type { Collections, ListenOptions } from "@arctic/host/internal";
import { pagePlatform } from "@arctic/host/internal/page";
import type { Team, TeamOptions } from "./team/contract.ts";
import { openTeamOn } from "./team/open-team.ts";

export * from "./types.ts";

/**
 * Opens a team in this page. The first start founds a team, or joins one with an invite. Later starts resume from the
 * store. `listen` accepts connections from other pages of this origin.
 */
export function openTeam<const C extends Collections>(
  options: TeamOptions<C, number | ListenOptions>,
): Promise<Team<C>> {
  return openTeamOn(pagePlatform, options);
}
