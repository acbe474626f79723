import type { Collections } from "@arctic/host/internal";
import { checkedOptions, type ListenOptions } from "@arctic/host/internal";
import { serverPlatform } from "@arctic/host/internal/server";
import { withTeamErrors } from "./base/team-error.ts";
import type { Team, TeamOptions } from "./team/contract.ts";
import { openTeamOn, TERMS } from "./team/open-team.ts";

export * from "./types.ts";

/**
 * Opens a team on this device. The first start founds a team, or joins one with an invite. Later starts resume from the
 * store. The process keeps running until its teams are closed. Rejects with TeamError.
 * @example
 * ```ts
 * const collections = { items: z.object({ name: z.string(), count: z.number() }) };
 * const anna = await openTeam({ store: "anna.db", listen: 8001, collections });
 * const ben = await openTeam({ store: "ben.db", collections, invite: anna.invite() });
 * ```
 */
export async function openTeam<const C extends Collections>(
  options: TeamOptions<C, number | string | ListenOptions>,
): Promise<Team<C>> {
  // Only a server checks the options: they may come from its environment.
  const checked = withTeamErrors(() => checkedOptions(options, TERMS, "collections"))();
  return openTeamOn(serverPlatform, checked as TeamOptions<C, number | ListenOptions>);
}
