import { statfs } from "node:fs/promises";
import koffi from "koffi";
import { missingCapabilities } from "../linux/prerequisites.ts";
import type { Runner } from "../linux/runner.ts";
import type { Sysctls } from "../linux/sysctl.ts";
import type { Finding } from "./conflict-findings.ts";

/** The state of the host's own resources, as far as services depend on it. An absent value could not be read. */
export interface HostHealth {
  /** Entries of the connection tracking table, and its size. */
  readonly trackedConnections?: { readonly count: number; readonly most: number } | undefined;
  /** Entries of the neighbour table (ARP), and its size. */
  readonly neighbours?: { readonly count: number; readonly most: number } | undefined;
  /** Whether a time service synchronizes the clock. */
  readonly isClockKept?: boolean | undefined;
  /** Free space where the data plane keeps its state. */
  readonly freeBytes?: number | undefined;
  /** Capabilities that the data plane lacks, and the consequence of each. */
  readonly missingCapabilities: readonly { readonly name: string; readonly without: string }[];
}

const FULL = 0.9;
const LITTLE_SPACE_BYTES = 50 * 1024 * 1024;

/** Finds resource problems that stop services now or soon, and gives their remedies. Pure. */
export function healthFindings(health: HostHealth): Finding[] {
  const { trackedConnections: tracked, neighbours, isClockKept, freeBytes } = health;
  return [
    ...(tracked !== undefined && tracked.count > FULL * tracked.most
      ? [tableFinding("connection tracking table", tracked, "net.netfilter.nf_conntrack_max")]
      : []),
    ...(neighbours !== undefined && neighbours.count > FULL * neighbours.most
      ? [tableFinding("neighbour table (ARP)", neighbours, "net.ipv4.neigh.default.gc_thresh3")]
      : []),
    ...(isClockKept === false ? [CLOCK] : []),
    ...(freeBytes !== undefined && freeBytes < LITTLE_SPACE_BYTES
      ? [
          {
            code: "disk_low" as const,
            severity: "info" as const,
            text: `the disk with the data plane's state has only ${Math.floor(freeBytes / 1024 / 1024)} MiB left, and a restart waits for the agent when it is full: free some space`,
          },
        ]
      : []),
    ...health.missingCapabilities.map(({ name, without }) => ({
      code: "capability_missing" as const,
      severity: "info" as const,
      text: `arctic-dataplane lacks ${name}, so ${without}: allow it in the unit's CapabilityBoundingSet or the container's cap_add`,
    })),
  ];
}

const CLOCK: Finding = {
  code: "clock_not_kept",
  severity: "info",
  text: "no time service keeps this host's clock, and a wrong clock makes peers refuse its records: timedatectl set-ntp true, or install chrony",
};

function tableFinding(what: string, { count, most }: { count: number; most: number }, setting: string): Finding {
  return {
    code: "table_nearly_full",
    severity: "error",
    part: "tcp",
    text: `this host's ${what} is nearly full (${count} of ${most}), and new connections fail when it is: sysctl -w ${setting}=${most * 4}`,
  };
}

/** Reads the host's resources. `folder` contains the data plane's state. Never throws: unreadable values are undefined. */
export async function readHostHealth(runner: Runner, sysctls: Sysctls, folder: string): Promise<HostHealth> {
  const countTracked = () => sysctls.read("net/netfilter/nf_conntrack_count");
  const countNeighbours = () => countLines(runner, ["ip", "-4", "neigh", "show"]);
  const disk = await statfs(folder).catch(() => undefined);
  return {
    trackedConnections: await fillOf(sysctls, "net/netfilter/nf_conntrack_max", countTracked),
    neighbours: await fillOf(sysctls, "net/ipv4/neigh/default/gc_thresh3", countNeighbours),
    freeBytes: disk && disk.bavail * disk.bsize,
    isClockKept: isClockSynchronized(),
    missingCapabilities: await missingCapabilities().catch(() => []),
  };
}

async function fillOf(sysctls: Sysctls, limit: string, read: () => Promise<string | undefined>) {
  const [most, count] = await Promise.all([sysctls.read(limit), read()]).catch(() => []);
  return most === undefined || count === undefined ? undefined : { count: Number(count), most: Number(most) };
}

async function countLines(runner: Runner, argv: readonly string[]): Promise<string | undefined> {
  const { code, stdout } = await runner.run(argv);
  return code === 0 ? String(stdout.split("\n").length - 1) : undefined;
}

/** Larger than `struct timex` on any Linux. */
const TIMEX_BYTES = 256;
const TIME_ERROR = 5;

/** Whether a time service synchronizes the kernel's clock (adjtimex(2)). Undefined if the call fails. */
function isClockSynchronized(): boolean | undefined {
  // With no mode set, the call only reads.
  const state = koffi.load(null).func("int adjtimex(void *buffer)")(Buffer.alloc(TIMEX_BYTES)) as number;
  return state < 0 ? undefined : state !== TIME_ERROR;
}
