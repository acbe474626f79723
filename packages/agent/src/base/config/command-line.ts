import { parseArgs } from "node:util";
import { messageOf } from "../host/log.ts";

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
