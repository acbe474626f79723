import type { LogLevel } from "../host/log.ts";
import { parseHostPort } from "../transport/address.ts";

/** The configuration of an agent. */
export interface AgentConfig {
  /** 0 takes any free port. */
  readonly apiPort: number;
  /** The address to listen on. All addresses of the host if absent. */
  readonly apiHost: string | undefined;
  readonly stateDir: string;
  readonly licenseRootsPath: string | undefined;
  readonly dataplaneSocket: string;
  /** `host:port` to announce. If empty, the agent announces the addresses of the host's interfaces. */
  readonly advertise: readonly string[];
  readonly heartbeatEveryMs: number;
  readonly logFormat: "json" | "text";
  readonly logLevel: LogLevel;
  /** Dial peers on loopback, for several agents on one host. */
  readonly allowLoopbackPeers: boolean;
  /** Answer plain HTTP from other hosts too. */
  readonly plainHttp: boolean;
}

type Field = keyof AgentConfig;

/** One row of the table of settings. */
export interface Setting {
  /** The environment variable. */
  readonly name: string;
  /** The default. An empty text means none. */
  readonly fallback: string;
  readonly text: string;
  /** Completes the message for a wrong value: "… is not EXPECTED". */
  readonly expected: string;
  /** `reload`: SIGHUP applies a change. `restart`: a change needs a restart. */
  readonly appliesAt: "reload" | "restart";
}

interface Row<T> extends Setting {
  /** Returns the value, or `undefined` if the text is not valid. */
  readonly parse: (text: string) => T | undefined;
}

/** The table of settings, by field of the configuration. */
export const ROWS: { readonly [F in Field]: Row<Exclude<AgentConfig[F], undefined> | Absent> } = {
  apiPort: {
    name: "API_PORT",
    fallback: "8080",
    text: "port of API and gossip; 0 takes any free one",
    expected: "a port, 0 to 65535",
    appliesAt: "restart",
    parse: (text) => integer(text, 0, 65535),
  },
  apiHost: {
    name: "API_HOST",
    fallback: "",
    text: "address to listen on; all if empty",
    expected: "an address",
    appliesAt: "restart",
    parse: orAbsent,
  },
  stateDir: {
    name: "ARCTIC_STATE_DIR",
    fallback: "/var/lib/arctic/agent",
    text: "directory of key, database and certificate",
    expected: "an absolute path",
    appliesAt: "restart",
    parse: absolutePath,
  },
  licenseRootsPath: {
    name: "ARCTIC_LICENSE_ROOTS",
    fallback: "",
    text: "JSON file with the roots that may sign licenses",
    expected: "a path",
    appliesAt: "restart",
    parse: orAbsent,
  },
  dataplaneSocket: {
    name: "ARCTIC_DATAPLANE_SOCKET",
    fallback: "/run/arctic/dataplane.sock",
    text: "control socket of arctic-dataplane",
    expected: "an absolute path",
    appliesAt: "restart",
    parse: absolutePath,
  },
  advertise: {
    name: "ARCTIC_ADVERTISE",
    fallback: "",
    text: "host:port,… to announce; the interfaces' addresses if empty",
    expected: "a list of host:port, separated by commas",
    appliesAt: "reload",
    parse: addressList,
  },
  heartbeatEveryMs: {
    name: "CLUSTER_HEARTBEAT_INTERVAL_SECONDS",
    fallback: "60",
    text: "seconds between heartbeats, 1 to 3600",
    expected: "a number of seconds, 1 to 3600",
    appliesAt: "restart",
    parse: seconds,
  },
  logFormat: {
    name: "LOG_FORMAT",
    fallback: "json",
    text: "json or text",
    expected: "json or text",
    appliesAt: "restart",
    parse: oneOf("json", "text"),
  },
  logLevel: {
    name: "LOG_LEVEL",
    fallback: "info",
    text: "debug, info, warn or error",
    expected: "debug, info, warn or error",
    appliesAt: "reload",
    parse: oneOf("debug", "info", "warn", "error"),
  },
  allowLoopbackPeers: {
    name: "ALLOW_LOOPBACK_PEERS",
    fallback: "false",
    text: "true: dial peers on loopback (several agents on one host)",
    expected: "true or false",
    appliesAt: "restart",
    parse: flag,
  },
  plainHttp: {
    name: "API_PLAIN_HTTP",
    fallback: "false",
    text: "true: answer plain HTTP from other hosts too",
    expected: "true or false",
    appliesAt: "restart",
    parse: flag,
  },
};

export const FIELDS = Object.keys(ROWS) as Field[];

/** All settings of `arctic-agent`, as `--help` and docs/agent.md list them. */
export const SETTINGS: readonly Setting[] = FIELDS.map((field) => ROWS[field]);

/** A setting's key in the configuration file: the variable in lower case, without `ARCTIC_`. */
export function fileKeyOf({ name }: Pick<Setting, "name">): string {
  return name.replace(/^ARCTIC_/, "").toLowerCase();
}

/** The names of the changed settings that need a restart. */
export function settingsForNextStart(running: AgentConfig, next: AgentConfig): string[] {
  return FIELDS.filter(
    (field) => ROWS[field].appliesAt === "restart" && JSON.stringify(running[field]) !== JSON.stringify(next[field]),
  ).map((field) => ROWS[field].name);
}

/** The parsed value of an optional setting that is not set. */
export const ABSENT = Symbol("absent");
type Absent = typeof ABSENT;

function orAbsent(text: string): string | Absent {
  return text === "" ? ABSENT : text;
}

function integer(text: string, min: number, max: number): number | undefined {
  if (!/^(0|[1-9]\d{0,8})$/.test(text)) return undefined;
  const value = Number(text);
  return value >= min && value <= max ? value : undefined;
}

function seconds(text: string): number | undefined {
  const value = integer(text, 1, 3600);
  return value === undefined ? undefined : value * 1000;
}

function absolutePath(text: string): string | undefined {
  return text.startsWith("/") ? text : undefined;
}

function addressList(text: string): string[] | undefined {
  const addresses = text.split(",").filter((part) => part !== "");
  return addresses.length <= 16 && addresses.every((part) => parseHostPort(part) !== undefined) ? addresses : undefined;
}

function flag(text: string): boolean | undefined {
  return text === "true" ? true : text === "false" ? false : undefined;
}

function oneOf<const T extends string>(...allowed: readonly T[]): (text: string) => T | undefined {
  return (text) => allowed.find((value) => value === text);
}
