import { readSettingsFile, type SettingsFile } from "./config-file.ts";
import { type AgentConfig, FIELDS, fileKeyOf, ROWS, SETTINGS, type Setting } from "./settings.ts";

/** The configuration file if `--config` is not given. If it does not exist, only the environment is used. */
export const DEFAULT_CONFIG_PATH = "/etc/arctic/agent.yaml";

export type Environment = Readonly<Record<string, string | undefined>>;
export type ConfigResult =
  | { readonly ok: true; readonly config: AgentConfig }
  /** One line for each invalid value, starting with the variable's name or the position in the file. */
  | { readonly ok: false; readonly problems: readonly string[] };

export function ownEnvironment(): Environment {
  return process.env;
}

/** Reads the settings from the environment only. */
export function configFromEnvironment(environment: Environment = process.env): ConfigResult {
  return configFrom(environment, { entries: new Map(), problems: [] });
}

/** Reads the settings from a file and the environment. The environment wins. */
export function configFromFile(path: string, environment: Environment = process.env): ConfigResult {
  const file = readSettingsFile(path, new Set(SETTINGS.map(fileKeyOf)));
  const secretKeys = SETTINGS.filter(({ isSecret }) => isSecret).map(fileKeyOf);
  const exposed = secretKeys
    .filter((key) => file.isPublic && file.entries.get(key)?.text)
    .map(
      (key) =>
        `other users can read ${path}, which has the secret ${key}: run chgrp arctic ${path} && chmod 640 ${path}`,
    );
  return configFrom(environment, { ...file, problems: [...file.problems, ...exposed] });
}

/** The service manager's environment variables (sd_notify(3), sd_watchdog_enabled(3)). */
export interface NotifySettings {
  /** A path, or `@` and an abstract name. */
  readonly socket: string;
  /** The watchdog's interval. Absent if there is no watchdog. */
  readonly watchdogMs: number | undefined;
}

export function notifySettingsFromEnvironment(
  pid: number,
  environment: Environment = process.env,
): NotifySettings | undefined {
  const { NOTIFY_SOCKET, WATCHDOG_USEC, WATCHDOG_PID } = environment;
  if (NOTIFY_SOCKET === undefined || !/^[/@]./.test(NOTIFY_SOCKET)) return undefined;
  const isForUs = WATCHDOG_PID === undefined || WATCHDOG_PID === String(pid);
  const limitMs = isForUs && /^[1-9]\d{0,12}$/.test(WATCHDOG_USEC ?? "") ? Number(WATCHDOG_USEC) / 1000 : undefined;
  return { socket: NOTIFY_SOCKET, watchdogMs: limitMs };
}

/** The proxy for requests with one protocol. */
export interface ProxySettings {
  /** Undefined if no proxy is set. */
  readonly url: string | undefined;
  /** The entries of `NO_PROXY`, in lower case. */
  readonly exceptions: readonly string[];
}

/** Reads the proxy variables. As in curl, the lower-case name wins, and the default scheme is `http`. */
export function proxySettingsFromEnvironment(protocol: string, environment: Environment = process.env): ProxySettings {
  const variable = (name: string): string => (environment[name] || environment[name.toUpperCase()] || "").trim();
  const proxy = variable(protocol === "https:" ? "https_proxy" : "http_proxy");
  const url = proxy.includes("://") ? proxy : `http://${proxy}`;
  return {
    url: proxy === "" ? undefined : url,
    exceptions:
      variable("no_proxy")
        .toLowerCase()
        .match(/[^\s,]+/g) ?? [],
  };
}

function configFrom(environment: Environment, file: SettingsFile): ConfigResult {
  const problems = [...misspelt(environment), ...file.problems];
  const config: Record<string, unknown> = {};
  for (const field of FIELDS) {
    const { name, fallback, read, isSecret } = ROWS[field];
    // Validate a value in the file even if the environment overrides it, because the variable may go away.
    for (const { text, place } of [{ text: fallback, place: name }, ...givenFor(ROWS[field], environment, file)]) {
      const reading = read(text, config);
      if (reading.ok) config[field] = reading.value;
      else problems.push(`${isSecret ? place : `${place}=${text}`} ${reading.problem}`);
    }
  }
  if (problems.length > 0) return { ok: false, problems: problems.map(withoutUrls) };
  // Each field's own reader has accepted it.
  return { ok: true, config: config as unknown as AgentConfig };
}

/** Hides URLs. A secret webhook URL on the wrong line would otherwise be quoted as another setting's key or value. */
function withoutUrls(problem: string): string {
  return problem.replace(/(https?:\/\/)\S+/gi, "$1[hidden]");
}

/** Returns the values given for a setting. A later value overrides an earlier value. */
function givenFor(setting: Setting, environment: Environment, file: SettingsFile) {
  const key = fileKeyOf(setting);
  const entry = file.entries.get(key);
  return [
    { text: entry?.text ?? "", place: `${entry?.place}: ${key}` },
    { text: environment[setting.name]?.trim() ?? "", place: setting.name },
  ].filter(({ text }) => text !== "");
}

/** Finds misspelt variables. Other unknown variables are accepted, because they may belong to other programs. */
function misspelt(environment: Environment): string[] {
  const names = SETTINGS.map((setting) => setting.name);
  return Object.keys(environment).flatMap((given) => {
    if (names.includes(given) || !/^(ARCTIC|API|CLUSTER|LOG|ALLOW)_/.test(given)) return [];
    const meant = names.find((name) => differsByTypo(given, name));
    return meant === undefined ? [] : [`${given} is not a setting: did you mean ${meant}?`];
  });
}

/** Whether two strings differ by one typo: a letter added, missing or changed, or two letters swapped. */
function differsByTypo(a: string, b: string): boolean {
  if (Math.abs(a.length - b.length) > 1) return false;
  let start = 0;
  while (start < a.length && a[start] === b[start]) start += 1;
  let end = 0;
  while (end < Math.min(a.length, b.length) - start && a.at(-1 - end) === b.at(-1 - end)) end += 1;
  const left = a.slice(start, a.length - end);
  const right = b.slice(start, b.length - end);
  return (left.length <= 1 && right.length <= 1) || (left.length === 2 && left === [...right].reverse().join(""));
}
