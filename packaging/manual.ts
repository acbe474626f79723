import { readFileSync } from "node:fs";
import { join } from "node:path";
import { run } from "./command.ts";
import { release, root } from "./release.ts";

/** The part of a command's entry in oclif.manifest.json that its manual page shows. */
interface Command {
  readonly summary?: string;
  readonly description?: string;
  readonly args: Readonly<Record<string, { description?: string; required?: boolean }>>;
  readonly flags: Readonly<Record<string, Flag>>;
  readonly examples?: readonly string[];
}

interface Flag {
  readonly name: string;
  readonly type: "boolean" | "option";
  readonly char?: string;
  readonly summary?: string;
  readonly helpValue?: string;
  readonly helpGroup?: string;
  readonly options?: readonly string[];
  readonly allowNo?: boolean;
}

/** Manual pages by file name, generated from the programs' help. */
export function manualPages(): Readonly<Record<string, string>> {
  return {
    "arctic.1": commandPage(),
    "arctic-agent.8": programPage("arctic-agent", "connects a host to an Arctic cluster", "agent"),
    "arctic-dataplane.8": programPage("arctic-dataplane", "carries the traffic of Arctic's services", "dataplane"),
  };
}

/** Shell completions, by the path where each shell looks for them. */
export function completions(): Readonly<Record<string, string>> {
  const script = (shell: string) => run(process.execPath, [program("cli/bin/arctic.js"), "autocomplete", shell]);
  return {
    "/usr/share/bash-completion/completions/arctic": script("bash"),
    "/usr/share/zsh/vendor-completions/_arctic": `#compdef arctic\n${script("zsh")}`,
    "/usr/share/fish/vendor_completions.d/arctic.fish": script("fish"),
  };
}

function commandPage(): string {
  const manifest = JSON.parse(readFileSync(program("cli/dist/oclif.manifest.json"), "utf8")) as {
    commands: Record<string, Command>;
  };
  const commands = Object.entries(manifest.commands).sort(([a], [b]) => (a < b ? -1 : 1));
  const common = Object.values(commands[0]?.[1].flags ?? {}).filter(isCommon);
  return [
    head("arctic", 1, "manages a cluster of Arctic hosts"),
    ".SH SYNOPSIS",
    ".B arctic",
    "\\fITOPIC\\fR \\fIVERB\\fR [\\fIARGUMENTS\\fR] [\\fIFLAGS\\fR]",
    ".SH COMMANDS",
    ...commands.flatMap(([id, command]) => sectionOf(id.replaceAll(":", " "), command)),
    ".SH FLAGS OF EVERY COMMAND",
    ...common.flatMap(flagEntry),
    ".SH SEE ALSO",
    ".BR arctic-agent (8),",
    ".BR arctic-dataplane (8)",
    "",
  ].join("\n");
}

function sectionOf(words: string, { summary = "", description = "", args, flags, examples = [] }: Command): string[] {
  const operands = Object.entries(args).map(([name, { required }]) =>
    required ? ` ${name.toUpperCase()}` : ` [${name.toUpperCase()}]`,
  );
  return [
    `.SS "${escaped(`arctic ${words}${operands.join("")}`)}"`,
    escaped([summary, description].join(" ").trim()),
    ...Object.entries(args).flatMap(([name, arg]) => entry(`\\fI${name.toUpperCase()}\\fR`, arg.description)),
    ...Object.values(flags)
      .filter((flag) => !isCommon(flag))
      .flatMap(flagEntry),
    ...literal(examples),
  ];
}

function isCommon({ helpGroup }: Flag): boolean {
  return helpGroup === "GLOBAL";
}

function flagEntry(flag: Flag): string[] {
  const short = flag.char === undefined ? "" : `\\fB\\-${flag.char}\\fR, `;
  const value = flag.type === "option" ? ` \\fI${escaped(flag.helpValue ?? flag.name.toUpperCase())}\\fR` : "";
  const choice = flag.options === undefined ? "" : ` One of ${flag.options.join(", ")}.`;
  const name = `${flag.allowNo === true ? "[no-]" : ""}${flag.name}`;
  return entry(`${short}\\fB${escaped(`--${name}`)}\\fR${value}`, `${flag.summary ?? ""}${choice}`);
}

/** A manual page with the `--help` of a program. */
function programPage(name: string, purpose: string, folder: string): string {
  const help = run(process.execPath, [program(`${folder}/dist/main.js`), "--help"]);
  return [head(name, 8, purpose), ".SH DESCRIPTION", ...literal(help.trimEnd().split("\n")), ""].join("\n");
}

function program(path: string): string {
  return join(root, "packages", path);
}

function head(name: string, section: number, purpose: string): string {
  const title = `.TH ${name.toUpperCase().replaceAll("-", "\\-")} ${section} "" "Arctic ${release.version}"`;
  return [title, ".SH NAME", `${escaped(name)} \\- ${escaped(purpose)}`].join("\n");
}

function entry(term: string, text = ""): string[] {
  return [".TP", term, escaped(text)];
}

function literal(lines: readonly string[]): string[] {
  return [".PP", ".nf", ...lines.map(escaped), ".fi"];
}

/** In roff a backslash starts an escape, a plain hyphen may be broken, and a leading dot or quote is a request. */
function escaped(text: string): string {
  return text
    .replaceAll("\\", "\\e")
    .replaceAll("-", "\\-")
    .replaceAll("\n", " ")
    .replace(/^([.'])/, "\\&$1");
}
