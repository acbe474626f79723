import { Command } from "@oclif/core/command";
import * as Flags from "@oclif/core/flags";
import type { InferredFlags } from "@oclif/core/interfaces";
import { stringify } from "yaml";
import type { Preferences } from "../config/config.ts";
import { configPathOf, readConfig } from "../config/config-file.ts";
import { type Paint, paintFor } from "../view/color.ts";
import { integerFlag, withPlainChoices } from "./read-flags.ts";

const helpGroup = "GLOBAL";

/** The base class of every command. It defines the global flags, and prints in the output format that they select. */
export abstract class BaseCommand extends Command {
  static override baseFlags = {
    json: Flags.boolean({
      char: "j",
      helpGroup,
      summary: "Write data as JSON to stdout and errors as JSON to stderr.",
    }),
    output: Flags.option({
      char: "o",
      helpGroup,
      options: ["table", "json", "yaml"] as const,
      summary: "Output format. Default: output_format in the configuration, else table.",
      exclusive: ["json"],
    })(),
    url: Flags.string({
      helpGroup,
      helpValue: "URL",
      summary: "The agent to call, such as https://10.0.0.1:8080. Default: the endpoints of the current cluster.",
    }),
    token: Flags.string({
      helpGroup,
      helpValue: "TOKEN",
      summary:
        "Access token to use instead of the configured credential. ARCTIC_TOKEN keeps it out of the process list.",
    }),
    config: Flags.string({
      helpGroup,
      helpValue: "FILE",
      summary: "Configuration file. Default: ARCTIC_CONFIG, else $XDG_CONFIG_HOME/arctic/config.yaml.",
    }),
    "recovery-token": Flags.string({
      helpGroup,
      helpValue: "TOKEN",
      summary:
        "Recovery token of the host. ARCTIC_RECOVERY_TOKEN and --recovery-token-file keep it out of the process list.",
    }),
    "recovery-token-file": Flags.string({
      helpGroup,
      helpValue: "FILE",
      summary: "File with the recovery token of the host.",
    }),
    peer: Flags.string({
      helpGroup,
      helpValue: "PEER",
      summary: "Name or id of the peer that answers. The called agent relays the request to it.",
    }),
    "tls-fingerprint": Flags.string({
      helpGroup,
      helpValue: "SHA256",
      summary: "SHA-256 fingerprint of the agent's certificate, if the configuration does not have it.",
    }),
    "ca-file": Flags.string({
      helpGroup,
      helpValue: "FILE",
      summary: "Certificate authorities (PEM) to verify the agent with, instead of fingerprints.",
    }),
    timeout: integerFlag({
      helpGroup,
      helpValue: "SECONDS",
      min: 1,
      max: 3600,
      summary: "Time limit for each request. Default: timeout in the configuration, else 30.",
    }),
    yes: Flags.boolean({ char: "y", helpGroup, summary: "Answer yes to every question." }),
  };

  protected override async init(): Promise<void> {
    await super.init();
    this.argv = withPlainChoices(this.argv, { ...BaseCommand.baseFlags, ...this.ctor.flags });
  }

  /** Writes the result to stdout in the selected format. `asText` produces the human-readable form. */
  protected print(flags: GlobalFlags, value: unknown, asText: (paint: Paint) => string): void {
    const format = outputFormat(flags);
    if (format === "json") this.log(JSON.stringify(value, null, 2));
    else if (format === "yaml") this.log(stringify(value, { lineWidth: 0 }).trimEnd());
    else this.log(asText(paintFor(process.stdout, preferencesOf(flags).color)));
  }
}

export type GlobalFlags = InferredFlags<typeof BaseCommand.baseFlags>;

export function outputFormat(flags: GlobalFlags): "table" | "json" | "yaml" {
  return flags.json ? "json" : (flags.output ?? preferencesOf(flags).output_format ?? "table");
}

/**
 * Returns the preferences, or none if the file cannot be read. Commands that need the configuration report the error.
 */
function preferencesOf(flags: GlobalFlags): Preferences {
  try {
    return readConfig(configPathOf(flags)).preferences;
  } catch {
    return {};
  }
}
