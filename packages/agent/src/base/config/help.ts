import { DEFAULT_CONFIG_PATH } from "./config.ts";
import { SETTINGS, type Setting } from "./settings.ts";

/** The text of `arctic-agent --help`. */
export function helpText(): string {
  const width = Math.max(...SETTINGS.map(({ name }) => name.length));
  const fallbackWidth = Math.max(...SETTINGS.map(({ fallback }) => fallback.length));
  const row = ({ name, fallback, text, appliesAt }: Setting) =>
    `  ${name.padEnd(width)}  ${fallback.padEnd(fallbackWidth)}  ${text}${appliesAt === "reload" ? " [SIGHUP]" : ""}`;
  return `arctic-agent: one host's part in an Arctic cluster.

Usage: arctic-agent [--config FILE]
       arctic-agent backup FILE [--config FILE]     saves the peer's identity and state to a new file (0600), online
       arctic-agent restore FILE [--config FILE]    restores a backup into an empty state directory
       arctic-agent --help | --version

Settings (name, default, meaning), from the environment or from the file. The environment wins.
${SETTINGS.map(row).join("\n")}

The file is YAML with lines "key: value". A key is the name in lower case without ARCTIC_: API_PORT is api_port, and
ARCTIC_STATE_DIR is state_dir. Without --config, the agent reads ${DEFAULT_CONFIG_PATH} if it exists.
SIGHUP reads the file again and applies the settings marked [SIGHUP]. The others need a restart.
SIGTERM and SIGINT end the agent within five seconds. Exit codes: 0 done, 1 failed, 2 usage error, 3 invalid configuration.
`;
}
