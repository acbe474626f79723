import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Collections, type ListenOptions, openTeam, type Team, type TeamOptions } from "@arctic/team";
import { onTestFinished } from "vitest";

export const LOOPBACK: ListenOptions = { host: "127.0.0.1" };

/** Opens a team, and closes it when the test ends. */
export async function openForTest<const C extends Collections>(
  options: TeamOptions<C, ListenOptions>,
): Promise<Team<C>> {
  const team = await openTeam(options);
  onTestFinished(() => team.close());
  return team;
}

/** A folder that is removed when the test ends. */
export function folderForTest(): string {
  const folder = mkdtempSync(join(tmpdir(), "arctic-team-"));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}
