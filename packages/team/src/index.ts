import type { ListenOptions } from "@arctic/host/internal";
import { serverPlatform } from "@arctic/host/internal/server";
import type { Collections } from "./collections/schema.ts";
import type { Team, TeamOptions } from "./team/contract.ts";
import { openTeamOn } from "./team/open-team.ts";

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
export function openTeam<const C extends Collections>(
  options: TeamOptions<C, number | ListenOptions>,
): Promise<Team<C>> {
  return openTeamOn(serverPlatform, options);
}
