import { homedir } from "node:os";
import { join } from "node:path";

/** The environment variables that the command uses. */
export interface Environment {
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
  const home = filled(variables.HOME) ?? homedir();
  const configHome = filled(variables.XDG_CONFIG_HOME) ?? join(home, ".config");
  return {
    configPath: filled(variables.ARCTIC_CONFIG) ?? join(configHome, "arctic", "config.yaml"),
    cacheDirectory: join(filled(variables.XDG_CACHE_HOME) ?? join(home, ".cache"), "arctic"),
    variables,
    token: filled(variables.ARCTIC_TOKEN?.trim()),
    recoveryToken: filled(variables.ARCTIC_RECOVERY_TOKEN?.trim()),
    isColorWanted: filled(variables.NO_COLOR) === undefined,
    isDebugging: filled(variables.ARCTIC_DEBUG) !== undefined,
  };
}

/** An empty variable counts as absent. */
function filled(text: string | undefined): string | undefined {
  return text === undefined || text === "" ? undefined : text;
}
