import { hostPortReader, integerReader, listReader, type Reading, readBoolean, readHost } from "@arctic/core/readers";
import { readLogFormat, readLogLevel } from "@arctic/dataplane";
import type { LogLevel } from "../host/log.ts";

const WEBHOOK_FORMATS = ["slack", "mattermost", "discord", "teams", "google-chat", "ntfy", "json"] as const;
export type WebhookFormat = (typeof WEBHOOK_FORMATS)[number];

/** The configuration of an agent. */
export interface AgentConfig {
  /** 0 takes any free port. */
  readonly apiPort: number;
  /** The address to listen on. All addresses of the host if absent. */
  readonly apiHost: string | undefined;
  readonly stateDir: string;
  readonly licenseRootsPath: string | undefined;
  /** Whether a license of a root that is limited to its customer is enough to bootstrap this host. Default: false. */
  readonly isBootstrapOpen?: boolean;
  readonly dataplaneSocket: string;
  /** `host:port` to announce. If empty, the agent announces the addresses of the host's interfaces. */
  readonly advertise: readonly string[];
  readonly heartbeatEveryMs: number;
  /** Whether this site pays for each byte. Default: false. */
  readonly isMetered?: boolean;
  readonly logFormat: "json" | "text";
  readonly logLevel: LogLevel;
  /** Dial peers on loopback, for several agents on one host. */
  readonly allowLoopbackPeers: boolean;
  /** Answer plain HTTP from other hosts too. */
  readonly plainHttp: boolean;
  /** The webhook for notifications about problems. It is a secret. */
  readonly webhookUrl?: string | undefined;
  /** The format of notifications. If absent, the URL decides. */
  readonly webhookFormat?: WebhookFormat | undefined;
  /** The port of the sign-in page, which is open only while the delegation lists this gateway. Default: 8443. */
  readonly signInPort?: number;
  /** The address on which the sign-in page listens. All addresses of the host if absent. */
  readonly signInHost?: string | undefined;
  /** PEM files for the sign-in page. Without them, the page has the agent's own certificate. */
  readonly signInCertificatePath?: string | undefined;
  readonly signInKeyPath?: string | undefined;
  /** Whether the sign-in page uses plain HTTP, and trusts `X-Forwarded-For`. Default: false. */
  readonly isSignInBehindProxy?: boolean;
}

export const DEFAULT_SIGN_IN_PORT = 8443;

type Field = keyof AgentConfig;

/** One row of the table of settings. */
export interface Setting {
  /** The environment variable. */
  readonly name: string;
  /** The default value, or an empty string if there is none. */
  readonly fallback: string;
  readonly text: string;
  /** A description of the valid values, such as "a port, 0 to 65535". */
  readonly expected: string;
  /** `reload`: SIGHUP applies a change. `restart`: a change needs a restart. */
  readonly appliesAt: "reload" | "restart";
  /** True if errors must not quote the value, and if other users must not be able to read a file that sets it. */
  readonly isSecret?: true;
}

interface Row<T> extends Setting {
  /** `earlier` has the settings of the rows above. */
  readonly read: (text: string, earlier: Partial<AgentConfig>) => Reading<T>;
}

/** The table of settings, by field of the configuration. */
export const ROWS: { readonly [F in Field]: Row<AgentConfig[F]> } = {
  apiPort: {
    name: "API_PORT",
    fallback: "8080",
    text: "port for the API and gossip; 0 picks a free port",
    expected: "a port, 0 to 65535",
    appliesAt: "restart",
    read: integerReader(0, 65535),
  },
  apiHost: {
    name: "API_HOST",
    fallback: "",
    text: "address to listen on; all if empty",
    expected: "an address",
    appliesAt: "restart",
    read: readOptionalHost,
  },
  stateDir: {
    name: "ARCTIC_STATE_DIR",
    fallback: "/var/lib/arctic/agent",
    text: "directory for the key, database and certificate",
    expected: "an absolute path",
    appliesAt: "restart",
    read: readAbsolutePath,
  },
  licenseRootsPath: {
    name: "ARCTIC_LICENSE_ROOTS",
    fallback: "",
    text: "JSON file with the roots that may sign licenses",
    expected: "a path",
    appliesAt: "restart",
    read: (text) => ({ ok: true, value: text || undefined }),
  },
  isBootstrapOpen: {
    name: "ARCTIC_OPEN_BOOTSTRAP",
    fallback: "off",
    text: "on: anybody who has the license may bootstrap this host",
    expected: "on or off",
    appliesAt: "restart",
    read: readBoolean,
  },
  dataplaneSocket: {
    name: "ARCTIC_DATAPLANE_SOCKET",
    fallback: "/run/arctic/dataplane.sock",
    text: "control socket of arctic-dataplane",
    expected: "an absolute path",
    appliesAt: "restart",
    read: readAbsolutePath,
  },
  advertise: {
    name: "ARCTIC_ADVERTISE",
    fallback: "",
    text: "host:port,… to announce; the interfaces' addresses if empty",
    expected: "a list of host:port, separated by commas",
    appliesAt: "reload",
    read: readAddresses,
  },
  heartbeatEveryMs: {
    name: "CLUSTER_HEARTBEAT_INTERVAL_SECONDS",
    fallback: "60",
    text: "seconds between heartbeats, 1 to 3600",
    expected: "a number of seconds, 1 to 3600",
    appliesAt: "restart",
    read: readSeconds,
  },
  isMetered: {
    name: "ARCTIC_METERED",
    fallback: "off",
    text: "on: this site pays for each byte, so it sends little while idle",
    expected: "on or off",
    appliesAt: "restart",
    read: readBoolean,
  },
  logFormat: {
    name: "LOG_FORMAT",
    fallback: "json",
    text: "json or text",
    expected: "json or text",
    appliesAt: "restart",
    read: readLogFormat,
  },
  logLevel: {
    name: "LOG_LEVEL",
    fallback: "info",
    text: "debug, info, warn or error",
    expected: "debug, info, warn or error",
    appliesAt: "reload",
    read: readLogLevel,
  },
  allowLoopbackPeers: {
    name: "ALLOW_LOOPBACK_PEERS",
    fallback: "false",
    text: "true: dial peers on loopback (several agents on one host)",
    expected: "true or false",
    appliesAt: "restart",
    read: readBoolean,
  },
  plainHttp: {
    name: "API_PLAIN_HTTP",
    fallback: "false",
    text: "true: answer plain HTTP from other hosts too",
    expected: "true or false",
    appliesAt: "restart",
    read: readBoolean,
  },
  webhookUrl: {
    name: "ARCTIC_WEBHOOK_URL",
    fallback: "",
    text: "secret URL that gets notifications about problems",
    expected: "an http or https URL",
    appliesAt: "reload",
    isSecret: true,
    read: readWebhookUrl,
  },
  webhookFormat: {
    name: "ARCTIC_WEBHOOK_FORMAT",
    fallback: "",
    text: "format of notifications, such as ntfy; from the URL if empty",
    expected: `one of ${WEBHOOK_FORMATS.join(", ")}`,
    appliesAt: "reload",
    read: readWebhookFormat,
  },
  signInPort: {
    name: "ARCTIC_SIGN_IN_PORT",
    fallback: String(DEFAULT_SIGN_IN_PORT),
    text: "port of the sign-in page, if people sign in at this gateway",
    expected: "a port, 0 to 65535",
    appliesAt: "restart",
    read: integerReader(0, 65535),
  },
  signInHost: {
    name: "ARCTIC_SIGN_IN_HOST",
    fallback: "",
    text: "address of the sign-in page; all, or loopback behind a proxy",
    expected: "an address",
    appliesAt: "restart",
    read: readOptionalHost,
  },
  signInCertificatePath: {
    name: "ARCTIC_SIGN_IN_CERTIFICATE",
    fallback: "",
    text: "PEM file with the page's certificate; the agent's own if empty",
    expected: "an absolute path",
    appliesAt: "restart",
    read: (text) => (text === "" ? { ok: true, value: undefined } : readAbsolutePath(text)),
  },
  signInKeyPath: {
    name: "ARCTIC_SIGN_IN_KEY",
    fallback: "",
    text: "PEM file with its key; the certificate's file if empty",
    expected: "an absolute path",
    appliesAt: "restart",
    read: readKeyPath,
  },
  isSignInBehindProxy: {
    name: "ARCTIC_SIGN_IN_BEHIND_PROXY",
    fallback: "off",
    text: "on: serve the page by plain HTTP, and trust X-Forwarded-For",
    expected: "on or off",
    appliesAt: "restart",
    read: readBoolean,
  },
};

export const FIELDS = Object.keys(ROWS) as Field[];

/** All settings of `arctic-agent`, as `--help` and docs/reference/agent.md list them. */
export const SETTINGS: readonly Setting[] = FIELDS.map((field) => ROWS[field]);

/** A setting's key in the configuration file: the variable in lower case, without `ARCTIC_`. */
export function fileKeyOf({ name }: Pick<Setting, "name">): string {
  return name.replace(/^ARCTIC_/, "").toLowerCase();
}

/** Returns the names of the changed settings that need a restart. */
export function settingsForNextStart(running: AgentConfig, next: AgentConfig): string[] {
  return FIELDS.filter(
    (field) => ROWS[field].appliesAt === "restart" && JSON.stringify(running[field]) !== JSON.stringify(next[field]),
  ).map((field) => ROWS[field].name);
}

function readSeconds(text: string): Reading<number> {
  const seconds = integerReader(1, 3600)(text.replace(/(?<=\d) ?s$/i, ""));
  return seconds.ok ? { ok: true, value: seconds.value * 1000 } : seconds;
}

function readAbsolutePath(text: string): Reading<string> {
  return text.startsWith("/") ? { ok: true, value: text } : { ok: false, problem: "is not an absolute path" };
}

function readOptionalHost(text: string): Reading<string | undefined> {
  return text === "" ? { ok: true, value: undefined } : readHost(text);
}

function readKeyPath(text: string, { signInCertificatePath }: Partial<AgentConfig>): Reading<string | undefined> {
  if (text === "") return { ok: true, value: undefined };
  if (signInCertificatePath === undefined) return { ok: false, problem: "needs sign_in_certificate too" };
  return readAbsolutePath(text);
}

function readWebhookUrl(text: string): Reading<string | undefined> {
  if (text === "") return { ok: true, value: undefined };
  const url = /^https?:\/\/\S+$/i.test(text.trim()) ? URL.parse(text) : null;
  return url === null ? { ok: false, problem: "is not an http or https URL" } : { ok: true, value: url.href };
}

function readWebhookFormat(text: string): Reading<WebhookFormat | undefined> {
  const spelling = text.trim().toLowerCase().replace(/[ _]/g, "-");
  const value = WEBHOOK_FORMATS.find((format) => format === spelling);
  if (value !== undefined || spelling === "" || spelling === "auto") return { ok: true, value };
  return { ok: false, problem: `is not one of ${WEBHOOK_FORMATS.join(", ")}` };
}

/** Reads a list of addresses. An address without a port gets the agent's own port. */
function readAddresses(text: string, { apiPort }: Partial<AgentConfig>): Reading<string[]> {
  const addresses = listReader(hostPortReader(apiPort || undefined))(text);
  return addresses.ok && addresses.value.length > 16 ? { ok: false, problem: "has more than 16 addresses" } : addresses;
}
