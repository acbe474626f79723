/** Faults of a host as a whole: its kernel, its programs and its resources. */

import { type Facts, type FaultTable, lookUp } from "./table.ts";

/** What happens if the data plane lacks a capability (capabilities(7)). */
export const WITHOUT_CAPABILITY = {
  CAP_CHOWN: "the control socket cannot belong to the agent's group",
  CAP_KILL: "worker processes cannot be terminated",
  CAP_SETGID: "worker processes run as root",
  CAP_SETUID: "worker processes run as root",
  CAP_SETPCAP: "worker processes keep all capabilities",
  CAP_NET_BIND_SERVICE: "leased addresses are neither renewed in time nor released",
  CAP_NET_ADMIN: "the kernel's network configuration cannot be changed",
  CAP_NET_RAW: "clients' addresses cannot be kept, and DHCP does not work",
  CAP_SYS_ADMIN:
    "the data plane has no network namespace of its own: TCP skips this host's forward chain, its NAT and its more specific routes, this host's programs cannot use networks or services, it maps no addresses, it forwards no traffic as a hub, and TFTP needs Transparent Mode",
};

/** A capability that the data plane uses. */
export type Capability = keyof typeof WITHOUT_CAPABILITY;

const WITHOUT_MODULE = {
  no_traffic: "this host carries no traffic",
  only_tcp: "only TCP is carried",
  only_tcp_limited: "bandwidth limits apply only to TCP",
  long_queues: "the queues of bandwidth limits are too long",
  outdated_flows: "rule changes do not apply to existing flows",
};

/** What happens if a kernel module or a program is missing. */
export type ModuleEffect = keyof typeof WITHOUT_MODULE;

type ModuleFacts<Name extends string> = Facts<Name> & { readonly effect: ModuleEffect };

function moduleText({ module, effect }: ModuleFacts<"module">): string | undefined {
  const without = lookUp(WITHOUT_MODULE, effect);
  return (
    without &&
    `this host's kernel lacks the module ${module}. Without it, ${without}: run modprobe ${module}, and if that fails, install the kernel's extra modules, on Ubuntu with apt install linux-modules-extra-$(uname -r)`
  );
}

const MISSING_MODULE = {
  no_module: moduleText,
  /** `program` tried to use the module, and printed `error`. */
  trial_failed: (facts: ModuleFacts<"module" | "program" | "error">) => {
    const text = moduleText(facts);
    return text && `${text} (${facts.program} says: ${facts.error})`;
  },
  no_program: ({ program, debian_package, effect }: ModuleFacts<"program" | "debian_package">) => {
    const without = lookUp(WITHOUT_MODULE, effect);
    return (
      without &&
      `${program} is not installed on this host. Without it, ${without}: install the package ${debian_package}`
    );
  },
};

const MISSING_WIREGUARD = {
  no_wg: () => "wg is not installed on this host: install the package wireguard-tools and restart arctic-dataplane",
  no_wireguard: () =>
    "this host's kernel has no WireGuard: install the package wireguard-go and restart arctic-dataplane",
};

/** Why a host cannot run WireGuard. */
export type MissingWireguard = keyof typeof MISSING_WIREGUARD;

/** `command` would create the first missing kernel object, and `more` counts the other missing objects. */
export const objectMissing = ({ command, more, error }: Facts<"command" | "more" | "error">): string =>
  `the kernel lacks "${command}"${more === "0" ? "" : ` (and ${more} more)`}${error && `: ${error}`}`;

const devicesCannotConnect = (why: string, port: string): string =>
  `devices cannot connect: ${why}. If another program uses UDP port ${port}, set ARCTIC_DEVICE_PORT`;

const nearlyFull =
  (table: string) =>
  ({ count, most, command }: Facts<"count" | "most" | "command">) =>
    `this host's ${table} is nearly full (${count} of ${most}), and new connections fail when it is: ${command}`;

const overShare = ({ client }: Facts<"client">, behaviour: string): string =>
  `the client ${client} ${behaviour} within the last minute. Its new connections bypass the proxy`;

export const HOST_FAULTS = {
  no_plan: () => "no plan was ever applied on this host: start arctic-agent",
  agent_silent: () => "the agent of this host has been silent for too long: start arctic-agent",
  kernel_incomplete: {
    table_changed: () =>
      "another program has changed the nftables table inet arctic, which will be restored within a second",
    object_missing: objectMissing,
    sysctl_failed: ({ commands }: Facts<"commands">) => `a setting could not be written: ${commands}`,
  },
  pegasus_failed: {
    not_running: () => "Pegasus is not running",
    plan_refused: ({ error }: Facts<"error">) => `Pegasus did not accept the plan: ${error}`,
    no_answer: ({ error }: Facts<"error">) => `Pegasus does not answer: ${error}`,
  },
  wireguard_failed: {
    ...MISSING_WIREGUARD,
    port_taken: ({ port }: Facts<"port">) =>
      `the tunnel cannot listen on UDP port ${port}: another process listens there; stop it or set ARCTIC_TUNNEL_PORT`,
    setup_failed: ({ error }: Facts<"error">) => error,
  },
  devices_failed: {
    ...MISSING_WIREGUARD,
    no_namespace: () =>
      "the data plane has no network namespace of its own, so it serves no devices: give it CAP_SYS_ADMIN",
    no_key: ({ port }: Facts<"port">) =>
      devicesCannotConnect("the agent has not sent the key for devices: check that arctic-agent runs", port),
    import_failed: ({ error, port }: Facts<"error" | "port">) =>
      `devices cannot connect: ${error}. If the imported WireGuard server has UDP port ${port} again, stop and disable it`,
    setup_failed: ({ error, port }: Facts<"error" | "port">) => devicesCannotConnect(error, port),
  },
  module_missing: MISSING_MODULE,
  optional_module_missing: MISSING_MODULE,
  capability_missing: ({ capability }: { readonly capability: Capability }) => {
    const without = lookUp(WITHOUT_CAPABILITY, capability);
    return (
      without &&
      `arctic-dataplane lacks ${capability}, so ${without}: allow it in the unit's CapabilityBoundingSet or the container's cap_add`
    );
  },
  sysctls_read_only: ({ mount }: Facts<"mount">) =>
    `${mount} is mounted read-only, so arctic-dataplane cannot turn on forwarding, and may carry only TCP: start its container with --security-opt systempaths=unconfined, or as a privileged pod`,
  flow_log_failed: ({ error }: Facts<"error">) => `no flows are recorded, because ${error}`,
  no_bbr: () =>
    "TCP over long or lossy paths is slow, because this kernel has no BBR: install a kernel with the module tcp_bbr (Debian's has it) and restart arctic-dataplane",
  table_nearly_full: {
    conntrack: nearlyFull("connection tracking table"),
    neighbours: nearlyFull("neighbour table (ARP)"),
  },
  clock_not_kept: () =>
    "no time service synchronises this host's clock, and a wrong clock makes peers refuse its records: timedatectl set-ntp true, or install chrony",
  disk_low: ({ free_mib }: Facts<"free_mib">) =>
    `the disk with the data plane's state has only ${free_mib} MiB left. If it fills up, a restarted data plane must wait for the agent: free some space`,
  client_over_share: {
    rate: (facts: Facts<"client" | "per_second">) =>
      overShare(facts, `has tried over ${facts.per_second} TCP connections a second, which looks like a port scan`),
    attempts: (facts: Facts<"client">) =>
      overShare(facts, "has exceeded its quota of unanswered TCP connections, which looks like a port scan"),
    accept_queue: (facts: Facts<"client">) =>
      overShare(facts, "has opened TCP connections faster than the proxy accepts them"),
    descriptors: (facts: Facts<"client">) => overShare(facts, "has exceeded its quota of open TCP connections"),
    memory: (facts: Facts<"client">) => overShare(facts, "has exceeded its quota of data buffered for slow readers"),
  },
} satisfies FaultTable;
