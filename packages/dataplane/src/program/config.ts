import { isIP } from "node:net";
import { parseArgs } from "node:util";
import {
  foldedWord,
  integerReader,
  listReader,
  type Reading,
  readBoolean,
  readHost,
  readNetwork,
} from "@arctic/core/readers";
import { readLogFormat, readLogLevel } from "../base/linux/log.ts";
import type { ExitPolicy } from "../plan/contract/plan.ts";
import { readUplinks, type UplinkSetting } from "../plan/contract/uplinks.ts";
import type { HostConfig } from "../plan/desired/host-info.ts";

/**
 * All settings of `arctic-dataplane`. A flag overrides the environment, which overrides the default. `--help` prints
 * this table.
 */
export const SETTINGS = [
  {
    flag: "state-dir",
    env: "ARCTIC_DATAPLANE_STATE_DIR",
    fallback: "/var/lib/arctic/dataplane",
    help: "folder for keys, the last plan and the original sysctl values (0700)",
  },
  {
    flag: "control-socket",
    env: "ARCTIC_DATAPLANE_SOCKET",
    fallback: "/run/arctic/dataplane.sock",
    help: "unix socket for the agent (0600, or 0660 with a group)",
  },
  {
    flag: "control-group",
    env: "ARCTIC_DATAPLANE_GROUP",
    fallback: "",
    help: "group, by name or number, whose members may use the control socket",
  },
  {
    flag: "tunnel-interface",
    env: "ARCTIC_TUNNEL_INTERFACE",
    fallback: "tempest0",
    help: "name of the WireGuard interface",
  },
  { flag: "tunnel-port", env: "ARCTIC_TUNNEL_PORT", fallback: "51840", help: "UDP port of the tunnel" },
  {
    flag: "device-port",
    env: "ARCTIC_DEVICE_PORT",
    fallback: "51830",
    help: "UDP port for devices, open while there are any",
  },
  { flag: "pegasus-port", env: "ARCTIC_PEGASUS_PORT", fallback: "61000", help: "TCP port of the links between hosts" },
  { flag: "capture-port", env: "ARCTIC_CAPTURE_PORT", fallback: "61001", help: "loopback TCP port for captured flows" },
  { flag: "workers", env: "ARCTIC_PEGASUS_WORKERS", fallback: "1", help: "Pegasus worker processes" },
  {
    flag: "uplinks",
    env: "ARCTIC_UPLINKS",
    fallback: "",
    help: "uplink interfaces to use together: NAME[:backup], comma-separated; none: follow the host's routes",
  },
  {
    flag: "exit-allow-host",
    env: "ARCTIC_EXIT_ALLOW_HOST",
    fallback: "",
    help: "addresses of this host that exits may reach: CIDR[@PROTOCOL[@PORT]], comma-separated",
  },
  {
    flag: "host-rules",
    env: "ARCTIC_HOST_RULES",
    fallback: "on",
    help: "off: no rule of the cluster opens this host's own addresses, not even for ping",
  },
  {
    flag: "exit-allow",
    env: "ARCTIC_EXIT_ALLOW",
    fallback: "",
    help: "the only destinations that exits allow: comma-separated CIDRs",
  },
  {
    flag: "exit-sources",
    env: "ARCTIC_EXIT_SOURCES",
    fallback: "",
    help: "the only sources that exits allow: comma-separated CIDRs",
  },
  {
    flag: "dns-upstreams",
    env: "ARCTIC_DNS_UPSTREAMS",
    fallback: "",
    help: "DNS servers for public names, in order, comma-separated; none: the host's own",
  },
  {
    flag: "dns-lans",
    env: "ARCTIC_DNS_LANS",
    fallback: "",
    help: "additional local LANs that the resolver serves: comma-separated CIDRs",
  },
  {
    flag: "own-traffic",
    env: "ARCTIC_OWN_TRAFFIC",
    fallback: "on",
    help: "whether programs on this host use its services: on or off",
  },
  {
    flag: "reconcile-interval",
    env: "ARCTIC_RECONCILE_INTERVAL_SECONDS",
    fallback: "30",
    help: "seconds between comparisons of the kernel with the plan",
  },
  {
    flag: "agent-silence-limit",
    env: "ARCTIC_AGENT_SILENCE_LIMIT_HOURS",
    fallback: "72",
    help: "hours without the agent until services refuse traffic",
  },
  {
    flag: "drain-limit",
    env: "ARCTIC_DRAIN_LIMIT_HOURS",
    fallback: "24",
    help: "hours that open TCP connections may outlive a restart; 0: they end with it",
  },
  {
    flag: "tunnel-key-lifetime",
    env: "ARCTIC_TUNNEL_KEY_LIFETIME_DAYS",
    fallback: "30",
    help: "days until the tunnel changes its key; 0: only when asked",
  },
  {
    flag: "tunnel-key-overlap",
    env: "ARCTIC_TUNNEL_KEY_OVERLAP_SECONDS",
    fallback: "300",
    help: "seconds from announcing the next key to using it",
  },
  {
    flag: "flow-log",
    env: "ARCTIC_FLOW_LOG",
    fallback: "off",
    help: "on: record every flow for `arctic flows`, and log those that enter here when they end",
  },
  {
    flag: "flow-log-size",
    env: "ARCTIC_FLOW_LOG_SIZE_MB",
    fallback: "256",
    help: "megabytes of disk for the flow log; it drops the oldest flows first",
  },
  {
    flag: "route-table",
    env: "ARCTIC_ROUTE_TABLE",
    fallback: "0",
    help: "number (1 to 252) of the table with the routes to other sites, for a routing daemon; 0: any free one",
  },
  {
    flag: "denial-log",
    env: "ARCTIC_DENIAL_LOG",
    fallback: "off",
    help: "on: log packets that no access rule allows (client, destination, port), at most 20 a second",
  },
  {
    flag: "loss-repair",
    env: "ARCTIC_LOSS_REPAIR",
    fallback: "on",
    help: "off: do not duplicate small packets on paths that lose packets at random",
  },
  { flag: "log-format", env: "LOG_FORMAT", fallback: "json", help: "json or text" },
  { flag: "log-level", env: "LOG_LEVEL", fallback: "info", help: "debug, info, warn or error" },
] as const;

type Flag = (typeof SETTINGS)[number]["flag"];

const SWITCHES = [
  {
    flag: "remove-on-stop",
    env: "ARCTIC_REMOVE_ON_STOP",
    help: "on SIGTERM also remove the rules that refuse the services' traffic",
  },
  { flag: "cleanup", env: undefined, help: "remove the data plane's kernel state and plan from this host, then exit" },
  { flag: "help", env: undefined, help: "print this" },
  { flag: "version", env: undefined, help: "print the version" },
] as const;

/** The settings of a running data plane that do not affect the desired kernel state. */
export interface RunSettings {
  readonly pegasusPort: number;
  readonly workers: number;
  /** Record every flow, and log each flow that enters at this host when it ends. */
  readonly flowLog: boolean;
  /** Log the packets that no access rule allows. */
  readonly denialLog?: boolean;
  /** Duplicate small packets on lossy paths. Default: true. */
  readonly lossRepair?: boolean;
  /** The interval between regular comparisons of the kernel with the plan. */
  readonly reconcileEveryMs: number;
  /** If the agent sends nothing for this long, all services refuse their traffic. */
  readonly agentSilenceLimitMs: number;
  /** How long open TCP flows may outlive this data plane. If 0, they end with it. */
  readonly drainLimitMs: number;
  /** The age at which the tunnel key is replaced. If undefined, it is replaced only on request. */
  readonly tunnelKeyLifetimeMs: number | undefined;
  /** The time between announcing the next tunnel key and using it. */
  readonly tunnelKeyOverlapMs: number;
}

export interface Config extends RunSettings, Omit<HostConfig, "hasInnerNamespace"> {
  readonly stateDir: string;
  readonly controlSocket: string;
  readonly flowLogLimitBytes: number;
  readonly uplinkSettings: readonly UplinkSetting[];
  /** Name or number. If undefined, only the owner may use the socket. */
  readonly controlGroup: string | undefined;
  readonly logFormat: "json" | "text";
  readonly logLevel: "debug" | "info" | "warn" | "error";
  readonly action: "run" | "check" | "rotate-tunnel-key" | "cleanup" | "help" | "version";
  readonly removeOnStop: boolean;
  /** The socket of the service manager, if there is one. */
  readonly notifySocket: string | undefined;
}

/** Reads the settings. For an invalid value, throws an error that names the flag and its allowed values. */
export function readConfig(argv: readonly string[], env: Readonly<Record<string, string | undefined>>): Config {
  const given = parseFlags(argv);
  const text = (flag: Flag): string => {
    const setting = SETTINGS.find((one) => one.flag === flag);
    return String(given.values[flag] ?? (setting && (env[setting.env]?.trim() || setting.fallback)));
  };
  const read = <T>(flag: Flag, reader: (text: string) => Reading<T>): T => settingFrom(`--${flag}`, text(flag), reader);
  const integer = (flag: Flag, least: number, most: number) => read(flag, integerReader(least, most));
  return {
    stateDir: text("state-dir"),
    controlSocket: text("control-socket"),
    controlGroup: text("control-group") || undefined,
    tunnelInterface: linkName(text("tunnel-interface")),
    tunnelPort: integer("tunnel-port", 1, 65_535),
    devicePort: integer("device-port", 1, 65_535),
    pegasusPort: integer("pegasus-port", 1, 65_535),
    capturePort: integer("capture-port", 1, 65_535),
    workers: integer("workers", 1, 64),
    uplinkSettings: read("uplinks", readUplinks),
    exitPolicy: {
      allowHost: read("exit-allow-host", listReader(readHostAllowance)),
      hostRules: read("host-rules", readBoolean),
      allow: read("exit-allow", listReader(readNetwork)),
      sources: read("exit-sources", listReader(readNetwork)),
    },
    dnsUpstreams: read("dns-upstreams", listReader(readServerAddress)),
    dnsLans: read("dns-lans", listReader(readNetwork)),
    routeTable: integer("route-table", 0, 252) || undefined,
    capturesOwnTraffic: read("own-traffic", readBoolean),
    reconcileEveryMs: integer("reconcile-interval", 1, 3_600) * 1_000,
    agentSilenceLimitMs: integer("agent-silence-limit", 1, 8_760) * 3_600_000,
    drainLimitMs: integer("drain-limit", 0, 8_760) * 3_600_000,
    tunnelKeyLifetimeMs: integer("tunnel-key-lifetime", 0, 3_650) * 86_400_000 || undefined,
    tunnelKeyOverlapMs: integer("tunnel-key-overlap", 1, 86_400) * 1_000,
    flowLog: read("flow-log", readBoolean),
    flowLogLimitBytes: integer("flow-log-size", 16, 1_000_000) * 1_000_000,
    denialLog: read("denial-log", readBoolean),
    lossRepair: read("loss-repair", readBoolean),
    logFormat: read("log-format", readLogFormat),
    logLevel: read("log-level", readLogLevel),
    action: actionFrom(given),
    removeOnStop:
      given.values["remove-on-stop"] === true ||
      settingFrom("ARCTIC_REMOVE_ON_STOP", env.ARCTIC_REMOVE_ON_STOP || "0", readBoolean),
    notifySocket: env.NOTIFY_SOCKET || undefined,
  };
}

export function helpText(): string {
  const rows = [
    ...SETTINGS.map(({ flag, env, fallback, help }) => [`--${flag} VALUE`, env, fallback, help]),
    ...SWITCHES.map(({ flag, env, help }) => [`--${flag}`, env === undefined ? "" : `${env}=1`, "", help]),
  ];
  const widths = [0, 1, 2].map((column) => Math.max(...rows.map((row) => (row[column] ?? "").length)));
  const lines = rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join("  ")
      .trimEnd(),
  );
  return [
    "arctic-dataplane: programs this host's kernel from the agent's plan and carries its traffic. Needs root.",
    "arctic-dataplane check: lists the problems that block this host's services, and their remedies. Exit code 1 if there are any.",
    "arctic-dataplane rotate-tunnel-key: announces the tunnel's next key. The running data plane uses it after the overlap.",
    "",
    ...lines,
    "",
  ].join("\n");
}

function actionFrom({ values, positionals }: ReturnType<typeof parseFlags>): Config["action"] {
  if (values.help) return "help";
  if (values.version) return "version";
  if (positionals.length === 0) return values.cleanup ? "cleanup" : "run";
  const verb = positionals.join(" ");
  if (verb === "check" || verb === "rotate-tunnel-key") return verb;
  throw new Error(`arctic-dataplane has no command ${verb}: use check, rotate-tunnel-key, or none to run`);
}

function parseFlags(argv: readonly string[]) {
  const options = Object.fromEntries<{ type: "string" | "boolean" }>([
    ...SETTINGS.map(({ flag }) => [flag, { type: "string" }] as const),
    ...SWITCHES.map(({ flag }) => [flag, { type: "boolean" }] as const),
  ]);
  try {
    return parseArgs({ args: [...argv], strict: true, allowPositionals: true, options });
  } catch (error) {
    // For an unknown option, Node's message explains how to pass arguments that begin with a dash. This program takes
    // no such arguments, so it writes its own message.
    const { tokens } = parseArgs({ args: [...argv], strict: false, tokens: true, options });
    const unknown = tokens.find((token) => token.kind === "option" && !Object.hasOwn(options, token.name));
    const reason = unknown?.kind === "option" ? `Unknown option '${unknown.rawName}'` : (error as Error).message;
    throw new Error(`${reason}: see arctic-dataplane --help`);
  }
}

function settingFrom<T>(name: string, text: string, reader: (text: string) => Reading<T>): T {
  const read = reader(text);
  if (read.ok) return read.value;
  throw new Error(`${name}: ${text} ${read.problem}`);
}

/** Reads `CIDR[@PROTOCOL[@PORT]]`. */
function readHostAllowance(given: unknown): Reading<ExitPolicy["allowHost"][number]> {
  const [network, protocolText, ...portText] = String(given).split("@");
  const cidr = readNetwork(network);
  if (!cidr.ok) return cidr;
  if (protocolText === undefined) return { ok: true, value: { cidr: cidr.value } };
  const protocol = foldedWord(protocolText).replace("_", "-");
  if (!/^(tcp|udp|icmp|ipv6-icmp|[0-9]{1,3})$/.test(protocol))
    return { ok: false, problem: "has a protocol that is not tcp, udp, icmp, ipv6-icmp or a number" };
  if (portText.length === 0) return { ok: true, value: { cidr: cidr.value, protocol } };
  const port = integerReader(1, 65_535)(portText.join("@"));
  if (!port.ok) return { ok: false, problem: `has a port that ${port.problem}` };
  return { ok: true, value: { cidr: cidr.value, protocol, port: port.value } };
}

function readServerAddress(given: unknown): Reading<string> {
  const host = readHost(given);
  return host.ok && isIP(host.value) !== 0 ? host : { ok: false, problem: "is not an IP address" };
}

function linkName(text: string): string {
  if (/^[a-zA-Z][a-zA-Z0-9_-]{0,14}$/.test(text)) return text;
  throw new Error(`--tunnel-interface: ${text} is not a valid interface name; use up to 15 letters, digits, - and _`);
}
