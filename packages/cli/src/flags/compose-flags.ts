import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { parseCompose, readComposeText } from "../compose/read.ts";
import type { Compose } from "../compose/schema.ts";
import { readEnvFile, type Variables } from "../compose/variables.ts";
import { environmentOf } from "../host/environment.ts";
import { EXIT, Failure, usageFailure } from "../host/failure.ts";
import { say } from "../view/output.ts";
import { KCP_NOTICE } from "../view/services.ts";

export const fileFlag = Flags.string({
  char: "f",
  helpValue: "FILE",
  summary: "Compose file. Same as the positional argument.",
});

export const fileArgs = {
  file: Args.string({ ignoreStdin: true, description: "Compose file. Default: cluster.yaml." }),
};

/** The compose file that the argument or the flag names. */
export function composePath(...given: readonly { readonly file?: string | undefined }[]): string {
  const [path = "cluster.yaml", other] = new Set(given.flatMap(({ file }) => file ?? []));
  if (other !== undefined)
    throw usageFailure(`both ${path} and ${other} are given as the compose file.`, "Specify only one of them.");
  return path;
}

/** Reads the compose file, and writes notes for its author to stderr. */
export async function composeAt(
  path: string,
  flags: { readonly "env-file"?: string | undefined },
  groupsOfCluster?: (compose: Compose) => Promise<readonly string[]>,
): Promise<Compose> {
  const text = readComposeText(path);
  const variables = variablesFrom(flags);
  let compose: Compose;
  try {
    compose = parseCompose(text, path, variables);
  } catch (error) {
    if (groupsOfCluster === undefined) throw error;
    // The file may have lost the last member of a group. Only the cluster can tell that from a misspelt name.
    const ask = async () => groupsOfCluster(parseCompose(text, path, variables, () => true));
    const groups = await ask().catch(() => Promise.reject(error));
    compose = parseCompose(text, path, variables, (name) => groups.includes(name));
  }
  if (compose.services.some(({ transport_type }) => transport_type === "kcp")) say(`Note: ${KCP_NOTICE}.`);
  return compose;
}

export const credentialsFileFlag = Flags.string({
  helpValue: "FILE",
  summary:
    "File with the credentials for clusters, in the format of the configuration. New credentials are added to it.",
});

/** Flags of all commands that read a compose file. */
export const readingFlags = {
  "env-file": Flags.string({
    helpValue: "FILE",
    summary: `File with NAME=value lines for \${NAME} in the compose file. It overrides the environment.`,
  }),
  strict: Flags.boolean({ summary: "Treat warnings as errors." }),
};

/** The values for `${NAME}` in the file. */
function variablesFrom(flags: { readonly "env-file"?: string | undefined }): Variables {
  const path = flags["env-file"];
  return { ...environmentOf().variables, ...(path === undefined ? {} : readEnvFile(path)) };
}

/** Writes the warnings to stderr. With `--strict` it throws them as a Failure. */
export function sayWarnings(warnings: readonly string[], flags: { readonly strict: boolean }): void {
  if (warnings.length > 0 && flags.strict) {
    const message = `there are warnings, and --strict treats them as errors: ${warnings.join("; ")}.`;
    throw new Failure(EXIT.configuration, "WARNINGS", message, { next: "Nothing was changed.", details: { warnings } });
  }
  for (const warning of warnings) say(`Warning: ${warning}.`);
}
