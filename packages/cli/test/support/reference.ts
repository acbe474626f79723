import type { Command } from "@oclif/core/command";
import { loadConfig } from "../../src/run.ts";

type Flag = Command.Flag.Cached;
type Arg = Command.Arg.Cached;

/** Generates `docs/reference/cli.md` from the commands' declarations. */
export async function referenceText(): Promise<string> {
  const { commands: all, pjson } = await loadConfig();
  const commands = all.filter(({ id, hiddenAliases }) => !hiddenAliases.includes(id));
  const topics = Object.entries(pjson.oclif.topics ?? {}).map(([topic, { description }]) => {
    const own = commands.filter(({ id }) => id.startsWith(`${topic}:`));
    return [`## arctic ${topic}`, description, ...own.map((command) => commandText(command, "###"))].join("\n\n");
  });
  const others = commands.filter(({ id }) => !id.includes(":")).map((command) => commandText(command, "##"));
  return `${[HEAD, globalFlags(commands), TAIL, ...topics, ...others].join("\n\n")}\n`;
}

const HEAD = `# The \`arctic\` command

This page is generated from the commands. After a change, regenerate it with
\`npm test -- packages/cli/test/unit/reference.test.ts -u\`. For a first cluster, see [Connect two sites](../tasks/connect-two-sites.md).

\`arctic TOPIC VERB [ARGUMENTS] [FLAGS]\`. Data goes to stdout, everything else to stderr. You can use names instead of ids.
\`arctic --help\` shows the everyday tasks, and \`arctic help --all\` lists every command. Times are printed in UTC.
\`status\`, \`doctor\` and \`trace\` print each remedy on a line of its own, quoted for a shell.`;

const TAIL = `## Exit codes

| code | meaning |
|---|---|
| 0 | success |
| 1 | the agent refused the request, or a check failed |
| 2 | the command line is wrong; from \`compose diff\`: the cluster does not match the file |
| 3 | a configuration or compose file is wrong, or other users can open it |
| 4 | no agent answered: nothing listens there, the certificate is unknown, or a proxy answered |
| 5 | the token or secret is wrong or expired, or lacks the scope |
| 6 | partly done: some peers could not be reached |

With \`--json\`, an error is a JSON object on stderr with \`error\` and \`code\`, and sometimes \`next\` and \`details\`.

## Environment

| variable | meaning |
|---|---|
| \`ARCTIC_CONFIG\` | the configuration file, like \`--config\` |
| \`ARCTIC_TOKEN\` | an access token, like \`--token\` |
| \`ARCTIC_CLIENT_ID\`, \`ARCTIC_CLIENT_SECRET\` | a credential to use instead of the configured one. With \`--url\` and \`--ca-file\`, a pipeline needs no configuration file |
| \`ARCTIC_RECOVERY_TOKEN\` | the recovery token of the host, like \`--recovery-token\` |
| \`XDG_CONFIG_HOME\`, \`XDG_CACHE_HOME\` | the folders that hold \`arctic/\`, instead of \`~/.config\` and \`~/.cache\` |
| \`NO_COLOR\` | turns colors off |
| \`ARCTIC_DEBUG\` | adds the stack trace to an internal error |

## Configuration

The file is \`$XDG_CONFIG_HOME/arctic/config.yaml\`, with mode 0600. \`arctic\` refuses a file that other users can open.
\`bootstrap\` and \`compose apply --save-config\` write it, and \`config view\` shows it. Endpoints are tried in order. A
certificate is accepted if the cluster's signed peer records have its fingerprint.

\`\`\`yaml
current_cluster: clu_…
clusters:
  clu_…:
    cluster_id: clu_…
    customer_id: cust_…
    client_id: cli_…
    client_secret: sec_…
    name: production        # arctic config set name production
    default_peer: peer_…    # tried first
    peers:
      - {peer_id: peer_…, name: alpha, endpoints: ["10.0.0.1:8080"], tls_fingerprint: …, public_key: …}
preferences:
  output_format: table      # table, json, yaml
  timeout: 30               # seconds for each request
  cache_ttl: 3600           # seconds until names for completion are fetched again
  color: auto               # auto, never
\`\`\`

The credential's secret stays on this machine. The CLI signs requests with a key that it derives from the secret.

\`$XDG_CACHE_HOME/arctic\` holds names for completion and compiled code. You can delete it at any time.`;

function commandText(
  { id, summary, description, args, flags, examples = [] }: Command.Loadable,
  level: string,
): string {
  const words = id.replaceAll(":", " ");
  const own = Object.values(flags).filter(({ helpGroup }) => helpGroup !== "GLOBAL");
  const rows = [...Object.values(args).map(argRow), ...own.map(flagRow)];
  return [
    `${level} arctic ${words}`,
    [summary, description].filter((text) => text !== undefined).join(" "),
    code([`arctic ${words}${Object.values(args).map(argText).join("")}${own.map(flagText).join("")}`]),
    ...(rows.length === 0 ? [] : [table(rows)]),
    code([examples].flat().map(String)),
  ].join("\n\n");
}

function globalFlags(commands: readonly Command.Loadable[]): string {
  const flags = Object.values(commands.find(({ id }) => id === "version")?.flags ?? {});
  return `## Flags of every command\n\n${table(flags.map(flagRow))}`;
}

function table(rows: readonly string[]): string {
  return ["| | |", "|---|---|", ...rows].join("\n");
}

function argRow({ name, description }: Arg): string {
  return `| \`${name.toUpperCase()}\` | ${description} |`;
}

function argText({ name, required }: Arg): string {
  return required === true ? ` ${name.toUpperCase()}` : ` [${name.toUpperCase()}]`;
}

function flagText(flag: Flag): string {
  const text = `--${flag.name}${valueText(flag)}`;
  return flag.required === true ? ` ${text}` : ` [${text}]`;
}

function flagRow(flag: Flag): string {
  const short = flag.char === undefined ? "" : `\`-${flag.char}\`, `;
  const negation = flag.type === "boolean" && flag.allowNo === true ? "[no-]" : "";
  const options = flag.type === "option" ? flag.options : undefined;
  const choice = options === undefined ? "" : ` One of ${options.join(", ")}.`;
  return `| ${short}\`--${negation}${flag.name}${valueText(flag)}\` | ${flag.summary}${choice} |`;
}

function valueText(flag: Flag): string {
  if (flag.type !== "option") return "";
  return ` ${typeof flag.helpValue === "string" ? flag.helpValue : flag.name.toUpperCase()}`;
}

function code(lines: readonly string[]): string {
  return ["```sh", ...lines, "```"].join("\n");
}
