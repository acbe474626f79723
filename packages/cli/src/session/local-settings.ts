/** Reads where this host's agent listens and keeps its state, from the files that its unit reads. */

import { readFileSync } from "node:fs";
import { isIPv6 } from "node:net";
import { parseEnv } from "node:util";
import { parseYaml } from "../config/yaml-file.ts";

export interface LocalSettings {
  readonly url: string;
  readonly stateDir: string;
}

const WILDCARDS = ["0.0.0.0", "::"];

export function readLocalSettings(): LocalSettings {
  return localSettingsFrom(textOrNothing("/etc/arctic/agent.yaml"), textOrNothing("/etc/default/arctic-agent"));
}

/** The environment overrides the file. An invalid setting keeps its default, because the agent itself reports it. */
export function localSettingsFrom(yaml: string, environment: string): LocalSettings {
  const file = settingsIn(yaml);
  const variables = parseEnv(environment);
  const setting = (variable: string, key: string): string => {
    const value = variables[variable] || file[key];
    return typeof value === "string" ? value.trim() : "";
  };
  const port = Number(setting("API_PORT", "api_port"));
  const isPort = Number.isInteger(port) && port > 0 && port < 65_536;
  const given = setting("API_HOST", "api_host");
  const host = given === "" || WILDCARDS.includes(given) ? "127.0.0.1" : given;
  return {
    url: `https://${isIPv6(host) ? `[${host}]` : host}:${isPort ? port : 8080}`,
    stateDir: setting("ARCTIC_STATE_DIR", "state_dir") || "/var/lib/arctic/agent",
  };
}

function settingsIn(yaml: string): Readonly<Record<string, unknown>> {
  try {
    return parseYaml(yaml, "failsafe").document.toJS() ?? {};
  } catch {
    return {};
  }
}

function textOrNothing(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch {
    return "";
  }
}
