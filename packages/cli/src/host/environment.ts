import { homedir } from "node:os";
import { join } from "node:path";

/** The environment variables that the CLI uses. */
export interface Environment {
  readonly home: string;
  readonly configPath: string;
  /** The directory that caches the names for shell completion. */
  readonly cacheDirectory: string;
  /** All variables, for `${NAME}` in compose files. */
  readonly variables: Readonly<Record<string, string | undefined>>;
  /** The access token, without the trailing newline that files and secrets often have. */
  readonly token: string | undefined;
  readonly recoveryToken: string | undefined;
  /** A pipeline's credential, which signs requests without a configuration file. */
  readonly clientId: string | undefined;
  readonly clientSecret: string | undefined;
  readonly isColorWanted: boolean;
  /** True if internal errors should show their stack trace. */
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
    clientId: nonEmpty(variables.ARCTIC_CLIENT_ID?.trim()),
    clientSecret: nonEmpty(variables.ARCTIC_CLIENT_SECRET?.trim()),
    isColorWanted: nonEmpty(variables.NO_COLOR) === undefined,
    isDebugging: nonEmpty(variables.ARCTIC_DEBUG) !== undefined,
  };
}

/** An empty variable counts as absent. */
function nonEmpty(text: string | undefined): string | undefined {
  return text === undefined || text === "" ? undefined : text;
}

/**
 * Sets a default for SHELL. Without it, oclif looks up the user, and throws if a container runs under a UID that has no
 * account.
 */
export function assumeShell(): void {
  process.env.SHELL ??= "/bin/sh";
}
