import { existsSync } from "node:fs";
import { hideSecrets } from "@arctic/client/portable";
import { messageOf } from "@arctic/core/internal/base";
import { RecentLines, recordCrashes } from "@arctic/dataplane";
import { type Agent, createAgent } from "./agent.ts";
import { commandFromArguments, helpText } from "./base/config/command-line.ts";
import {
  type ConfigResult,
  configFromEnvironment,
  configFromFile,
  DEFAULT_CONFIG_PATH,
  type Environment,
  notifySettingsFromEnvironment,
} from "./base/config/config.ts";
import type { AgentConfig } from "./base/config/settings.ts";
import { systemClock } from "./base/host/clock.ts";
import { AGENT_VERSION } from "./base/host/version.ts";
import { backUpHost, restoreHost } from "./host-backup.ts";
import { connectServiceManager, type ServiceManager } from "./sd-notify.ts";
import { hasStagedState } from "./storage/state/staged-state.ts";

/** The same exit codes as `arctic`: 0 done, 1 failed, 2 wrong use, 3 wrong configuration. */
const EXIT = { failed: 1, usage: 2, configuration: 3 } as const;
/** A clean stop takes less time than this. Afterwards the process exits anyway, which loses no acknowledged write. */
const STOP_LIMIT_MS = 4_500;
const RESTORE_CHECK_MS = 1_000;

// Only the owner may read the files that this process creates.
process.umask(0o077);
// A log that cannot be written, because its disk is full or its reader has gone, must not stop the agent.
process.stderr.on("error", () => {});
void perform(process.argv.slice(2));

async function perform(args: readonly string[]): Promise<void> {
  const command = commandFromArguments(args);
  switch (command.type) {
    case "version":
      process.stdout.write(`${AGENT_VERSION}\n`);
      return;
    case "help":
      process.stdout.write(helpText());
      return;
    case "wrong":
      return fail(EXIT.usage, command.problem);
    case "run":
      return run(command.configPath);
    case "backup":
      return once(() =>
        backUpHost(command.file, command.configPath, (given) => configOrFail(command.configPath, given)),
      );
    case "restore":
      return once(() => restoreHost(command.file, (given) => configOrFail(command.configPath, given)));
  }
}

/** Runs a one-shot command, and prints its result. */
async function once(work: () => string | Promise<string>): Promise<void> {
  try {
    process.stdout.write(`${await work()}\n`);
  } catch (error) {
    fail(EXIT.failed, messageOf(error));
  }
}

async function run(configPath: string | undefined): Promise<void> {
  const config = configOrFail(configPath);
  const recent = new RecentLines();
  const writeLog = (line: string): void => {
    recent.add(line);
    process.stderr.write(line);
  };
  const agent = createAgent(config, { writeLog });
  const serviceManager = await connectToServiceManager();
  let isStopping = false;
  const stop = (exit: () => never = () => process.exit(0)) => {
    if (isStopping) return;
    isStopping = true;
    serviceManager?.stopping();
    systemClock.after(STOP_LIMIT_MS, () => fail(EXIT.failed, "the agent did not stop in time and was terminated"));
    agent
      .stop()
      .then(exit, (error: unknown) => fail(EXIT.failed, `the agent did not stop cleanly: ${messageOf(error)}`));
  };
  process.on("SIGTERM", () => stop());
  process.on("SIGINT", () => stop());
  process.on("SIGHUP", () => reload(agent, configPath));
  try {
    await agent.start();
    recordCrashes(config.stateDir, recent, hideSecrets);
  } catch (error) {
    if (!isStopping) fail(EXIT.failed, messageOf(error));
  }
  if (!isStopping) serviceManager?.ready(`port ${agent.status().port}`);
  // The service manager starts the agent again, which also applies restored settings.
  systemClock.every(RESTORE_CHECK_MS, () => {
    if (hasStagedState(config.stateDir)) stop(() => fail(EXIT.failed, "a backup was restored: start the agent again"));
  });
}

/** Applies the configuration file. If the file is invalid, nothing changes and the log says why. */
function reload(agent: Agent, configPath: string | undefined): void {
  const read = readConfig(configPath);
  if (read.ok) agent.reload(read.config);
  else agent.refuseConfig(read.problems);
}

async function connectToServiceManager(): Promise<ServiceManager | undefined> {
  const settings = notifySettingsFromEnvironment(process.pid);
  if (settings === undefined) return undefined;
  try {
    return await connectServiceManager(settings, systemClock);
  } catch (error) {
    return fail(EXIT.failed, `cannot notify the service manager: ${messageOf(error)}`);
  }
}

function configOrFail(path: string | undefined, environment?: Environment): AgentConfig {
  const result = readConfig(path, environment);
  return result.ok ? result.config : fail(EXIT.configuration, result.problems.join("\narctic-agent: "));
}

function readConfig(path: string | undefined, environment?: Environment): ConfigResult {
  const file = path ?? (existsSync(DEFAULT_CONFIG_PATH) ? DEFAULT_CONFIG_PATH : undefined);
  return file === undefined ? configFromEnvironment(environment) : configFromFile(file, environment);
}

function fail(code: number, message: string): never {
  process.stderr.write(`arctic-agent: ${message}\n`);
  process.exit(code);
}
