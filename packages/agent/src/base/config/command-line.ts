import { parseArgs } from "node:util";
import { messageOf } from "@arctic/core/internal/base";
import { DEFAULT_CONFIG_PATH } from "./config.ts";
import { SETTINGS, type Setting } from "./settings.ts";

/** A command of `arctic-agent`. */
export type Command =
  | { readonly type: "run"; readonly configPath: string | undefined }
  | { readonly type: "backup" | "restore"; readonly file: string; readonly configPath: string | undefined }
  | { readonly type: "help" | "version" }
  /** The problem, as one sentence for the operator. */
  | { readonly type: "wrong"; readonly problem: string };

const OPTIONS = {
  config: { type: "string", multiple: true },
  help: { type: "boolean", short: "h" },
  version: { type: "boolean" },
} as const;

/** Parses the arguments after the program's name. */
export function commandFromArguments(args: readonly string[]): Command {
  try {
    return commandFrom(parseArgs({ args: [...args], options: OPTIONS, allowPositionals: true }));
  } catch (error) {
    // Keep only the first sentence of Node's message. The rest is about arguments that begin with a dash.
    return wrong(messageOf(error).split(/\.\s/)[0] ?? "");
  }
}

function commandFrom({
  values,
  positionals,
}: ReturnType<typeof parseArgs<{ options: typeof OPTIONS; allowPositionals: true }>>): Command {
  if (values.help) return { type: "help" };
  if (values.version) return { type: "version" };
  const [configPath, another] = values.config ?? [];
  if (configPath === "") return wrong("--config needs a file");
  if (another !== undefined) return wrong("--config is given twice");
  const [verb, file, ...more] = positionals;
  if (verb === undefined) return { type: "run", configPath };
  if (verb !== "backup" && verb !== "restore") return wrong(`arctic-agent has no command ${verb}`);
  if (file === undefined || more.length > 0) return wrong(`${verb} needs one file: arctic-agent ${verb} FILE`);
  return { type: verb, file, configPath };
}

function wrong(problem: string): Command {
  return { type: "wrong", problem: `${problem}: see arctic-agent --help` };
}

/** The text of `arctic-agent --help`. */
export function helpText(): string {
  const width = Math.max(...SETTINGS.map(({ name }) => name.length));
  const fallbackWidth = Math.max(...SETTINGS.map(({ fallback }) => fallback.length));
  const row = ({ name, fallback, text, appliesAt }: Setting) =>
    `  ${name.padEnd(width)}  ${fallback.padEnd(fallbackWidth)}  ${text}${appliesAt === "reload" ? " [SIGHUP]" : ""}`;
  return `arctic-agent: one host's part in an Arctic cluster.

Usage: arctic-agent [--config FILE]
       arctic-agent backup FILE [--config FILE]     as root: saves the state, settings and keys to a new file (0600), online
       arctic-agent restore FILE [--config FILE]    as root: restores them, and keeps the state that it replaces
       arctic-agent --help | --version

Settings (name, default, meaning), from the environment or from the file. The environment wins.
${SETTINGS.map(row).join("\n")}

The file is YAML with lines "key: value". A key is the name in lower case without ARCTIC_: API_PORT is api_port, and
ARCTIC_STATE_DIR is state_dir. Without --config, the agent reads ${DEFAULT_CONFIG_PATH} if it exists.
SIGHUP reads the file again and applies the settings marked [SIGHUP]. The others need a restart.
SIGTERM and SIGINT end the agent within five seconds. Exit codes: 0 done, 1 failed, 2 usage error, 3 invalid configuration.
`;
}
