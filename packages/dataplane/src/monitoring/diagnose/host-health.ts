import { readFile, statfs } from "node:fs/promises";
import { type Capability, fault } from "@arctic/core/faults";
import koffi from "koffi";
import { missingCapabilities } from "../../base/linux/prerequisites.ts";
import type { Sysctls } from "../../base/linux/sysctl.ts";
import { type ScopedFault, stopping } from "../../plan/contract/inspection.ts";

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
  readonly areSysctlsReadOnly?: boolean | undefined;
  /** Capabilities that the data plane lacks. */
  readonly missingCapabilities: readonly Capability[];
}

const FULL = 0.9;
const LITTLE_SPACE_BYTES = 50 * 1024 * 1024;

/** Finds resource problems that stop services now or soon. Pure. */
export function healthFaults(health: HostHealth): ScopedFault[] {
  const { trackedConnections, neighbours, isClockKept, freeBytes = Infinity } = health;
  const freeMib = Math.floor(freeBytes / 1024 / 1024);
  const notes = [
    ...(health.areSysctlsReadOnly ? [fault("sysctls_read_only", { mount: "/proc/sys" })] : []),
    ...(isClockKept === false ? [fault("clock_not_kept")] : []),
    ...(freeBytes < LITTLE_SPACE_BYTES ? [fault("disk_low", { free_mib: String(freeMib) })] : []),
    ...health.missingCapabilities.map((capability) => fault("capability_missing", { capability })),
  ];
  return [
    ...tableFaults("conntrack", trackedConnections, "net.netfilter.nf_conntrack_max"),
    ...tableFaults("neighbours", neighbours, "net.ipv4.neigh.default.gc_thresh3"),
    ...notes.map((note): ScopedFault => ({ ...note, severity: "info" })),
  ];
}

/** Reports a kernel table that is nearly full. `setting` is the sysctl that limits its size. */
function tableFaults(
  cause: "conntrack" | "neighbours",
  fill: HostHealth["neighbours"],
  setting: string,
): ScopedFault[] {
  const isNearlyFull = fill !== undefined && fill.count > FULL * fill.most;
  if (!isNearlyFull) return [];
  const command = `sysctl -w ${setting}=${fill.most * 4}`;
  const found = fault("table_nearly_full", { cause, count: String(fill.count), most: String(fill.most), command });
  return [stopping("tcp", found)];
}

/** Reads the host's resources. `folder` contains the data plane's state. Never throws: unreadable values are undefined. */
export async function readHostHealth(sysctls: Sysctls, folder: string): Promise<HostHealth> {
  const countTracked = () => sysctls.read("net/netfilter/nf_conntrack_count");
  const disk = await statfs(folder).catch(() => undefined);
  return {
    trackedConnections: await fillOf(sysctls, "net/netfilter/nf_conntrack_max", countTracked),
    neighbours: await fillOf(sysctls, "net/ipv4/neigh/default/gc_thresh3", countNeighbours),
    freeBytes: disk && disk.bavail * disk.bsize,
    areSysctlsReadOnly: sysctls.isReadOnly?.(),
    isClockKept: isClockSynchronized(),
    missingCapabilities: await missingCapabilities().catch(() => []),
  };
}

async function fillOf(sysctls: Sysctls, limit: string, read: () => Promise<string | undefined>) {
  const [most, count] = await Promise.all([sysctls.read(limit), read()]).catch(() => []);
  return most === undefined || count === undefined ? undefined : { count: Number(count), most: Number(most) };
}

/** The table has one line of headings. */
async function countNeighbours(): Promise<string> {
  return String((await readFile("/proc/net/arp", "latin1")).trimEnd().split("\n").length - 1);
}

/** Larger than `struct timex` on any Linux. */
const TIMEX_BYTES = 256;
const TIME_ERROR = 5;
let adjtimex: ((buffer: Buffer) => number) | undefined;

/** Whether a time service synchronizes the kernel's clock (adjtimex(2)). Undefined if the call fails. */
function isClockSynchronized(): boolean | undefined {
  adjtimex ??= koffi.load(null).func("int adjtimex(void *buffer)");
  // With no mode set, the call only reads.
  const state = adjtimex(Buffer.alloc(TIMEX_BYTES));
  return state < 0 ? undefined : state !== TIME_ERROR;
}
