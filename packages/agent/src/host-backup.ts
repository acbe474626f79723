/** The commands `arctic-agent backup` and `arctic-agent restore`, for all files of Arctic on this host. */
import { existsSync, readFileSync } from "node:fs";
import { homedir } from "node:os";
import { dirname, join, resolve } from "node:path";
import { parseEnv } from "node:util";
import { DEFAULT_CONFIG_PATH, type Environment, ownEnvironment } from "./base/config/config.ts";
import type { AgentConfig } from "./base/config/settings.ts";
import { pause, systemClock } from "./base/host/clock.ts";
import { isRoot } from "./base/host/owner.ts";
import { restartDataplane } from "./base/host/programs.ts";
import { backUp } from "./storage/state/backup.ts";
import { restore } from "./storage/state/restore.ts";
import { hasStagedState } from "./storage/state/staged-state.ts";

/** Reads the agent's settings, with these variables. */
type ConfigReader = (environment: Environment) => AgentConfig;

const AGENT_VARIABLES = "/etc/default/arctic-agent";
const DATAPLANE_VARIABLES = "/etc/default/arctic-dataplane";
/** A running agent notices a restore within a second, and needs five more to stop. */
const RESTART_LIMIT_MS = 20_000;

/** Returns a report for the operator. Throws an Error that says what is wrong. */
export function backUpHost(file: string, configPath: string | undefined, readConfig: ConfigReader): string {
  const environment = unitEnvironment();
  const config = readConfig(environment);
  if (!isRoot())
    return `${backUp(config.stateDir, file, systemClock.now())}\nIt includes no settings and no license.key: only root can back those up`;
  const paths = [
    dirname(DEFAULT_CONFIG_PATH),
    AGENT_VARIABLES,
    DATAPLANE_VARIABLES,
    environment.ARCTIC_CONFIG || join(environment.XDG_CONFIG_HOME || join(homedir(), ".config"), "arctic/config.yaml"),
    configPath,
    config.licenseRootsPath,
    config.signInCertificatePath,
    config.signInKeyPath,
  ].flatMap((path) => (path === undefined ? [] : resolve(path)));
  return backUp(config.stateDir, file, systemClock.now(), paths);
}

/** Returns a report for the operator. Rejects with an Error that says what is wrong. */
export async function restoreHost(file: string, readConfig: ConfigReader): Promise<string> {
  let { stateDir } = readConfig(unitEnvironment());
  const notes: string[] = [];
  const report = restore(file, stateDir, (written) => {
    if (written.includes(DATAPLANE_VARIABLES) && !restartDataplane())
      notes.push(`Restart arctic-dataplane, so that it applies ${DATAPLANE_VARIABLES}`);
    stateDir = readConfig(unitEnvironment()).stateDir;
    return stateDir;
  });
  const wasRunning = hasStagedState(stateDir);
  const endsAtMs = systemClock.elapsedMs() + RESTART_LIMIT_MS;
  while (hasStagedState(stateDir) && systemClock.elapsedMs() < endsAtMs) await pause(100);
  const hasRestarted = wasRunning && !hasStagedState(stateDir);
  const next = hasRestarted ? "The agent has restarted." : "This takes effect when you start arctic-agent.";
  return [report, ...notes, next].join("\n");
}

/** The variables that systemd gives to the agent, unless this process has its own. */
function unitEnvironment(): Environment {
  const isReadable = isRoot() && existsSync(AGENT_VARIABLES);
  return { ...(isReadable && parseEnv(readFileSync(AGENT_VARIABLES, "utf8"))), ...ownEnvironment() };
}
