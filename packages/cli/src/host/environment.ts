import { homedir } from "node:os";
import { join } from "node:path";

/** The environment variables that the command uses. */
export interface Environment {
  readonly home: string;
  readonly configPath: string;
  /** The folder for the names that completion offers. */
  readonly cacheDirectory: string;
  /** All variables, for `${NAME}` in compose files. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** Without the line end that files and secrets often have. */
  readonly token: string | undefined;
  readonly recoveryToken: string | undefined;
  readonly isColorWanted: boolean;
  /** Internal errors show their stack trace. */
  readonly isDebugging: boolean;
}

export function environmentOf(): Environment {
  const variables = process.env;
  const home = nonEmpty(variables.HOME) ?? homedir();
  const configHome = nonEmpty(variables.XDG_CONFIG_HOME) ?? join(home, ".config");
  return {
    home,
    configPath: nonEmpty(variables.ARCTIC_CONFIG) ?? join(configHome, "arctic", "config.yaml"),
    cacheDirectory: join(nonEmpty(variables.XDG_CACHE_HOME) ?? join(home, ".cache"), "arctic"),
    variables,
    token: nonEmpty(variables.ARCTIC_TOKEN?.trim()),
    recoveryToken: nonEmpty(variables.ARCTIC_RECOVERY_TOKEN?.trim()),
    isColorWanted: nonEmpty(variables.NO_COLOR) === undefined,
    isDebugging: nonEmpty(variables.ARCTIC_DEBUG) !== undefined,
  };
}

/** An empty variable counts as absent. */
function nonEmpty(text: string | undefined): string | undefined {
  return text === undefined || text === "" ? undefined : text;
}

/** Without SHELL, oclif looks the user up, and throws if a container runs under an id that has no account. */
export function assumeShell(): void {
  process.env.SHELL ??= "/bin/sh";
}
