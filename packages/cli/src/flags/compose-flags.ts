import * as Flags from "@oclif/core/flags";
import { readEnvFile, type Variables } from "../compose/variables.ts";
import { environmentOf } from "../host/environment.ts";
import { EXIT, Failure } from "../host/failure.ts";
import { say } from "../view/output.ts";

export const fileFlag = Flags.string({
  char: "f",
  default: "cluster.yaml",
  helpValue: "FILE",
  summary: "Compose file.",
});

export const credentialsFileFlag = Flags.string({
  helpValue: "FILE",
  summary: "File with the clients of clusters, in the format of the configuration. New ones are added to it.",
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
export function variablesFrom(flags: { readonly "env-file"?: string | undefined }): Variables {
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
