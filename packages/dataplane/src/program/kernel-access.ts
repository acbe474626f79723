import { HERE, type InnerNamespace } from "../base/linux/namespace.ts";
import { kernelChangeWatch } from "../base/linux/netlink/change-watch.ts";
import { kernelConntrack } from "../base/linux/netlink/conntrack.ts";
import { kernelHtbCounters } from "../base/linux/netlink/htb-counters.ts";
import { kernelGeneration } from "../base/linux/netlink/nft-generation.ts";
import { kernelTableReader } from "../base/linux/netlink/nft-table.ts";
import { kernelReceiveTuning } from "../base/linux/netlink/receive-tuning.ts";
import { kernelSetCounters } from "../base/linux/netlink/set-counters.ts";
import { createRunner, runnerInside } from "../base/linux/runner.ts";
import { procSysctls } from "../base/linux/sysctl.ts";
import type { KernelAccess } from "../kernel/reconcile/namespace-writer.ts";

/** Returns access to the real kernel: in the inner namespace if one is given, otherwise in the host's namespace. */
export function kernelAccess(namespace?: InnerNamespace): KernelAccess {
  const within = namespace?.within ?? HERE;
  const generation = kernelGeneration();
  const changeWatch = kernelChangeWatch();
  const htbCounters = kernelHtbCounters();
  const tuneReceiving = kernelReceiveTuning(namespace !== undefined);
  const setCounters = kernelSetCounters();
  const readTable = kernelTableReader();
  return {
    runner: namespace === undefined ? createRunner() : runnerInside(createRunner(), namespace.path),
    generation: { read: () => within(generation.read), hasTable: (name) => within(() => generation.hasTable(name)) },
    changeWatch: {
      hasChanged: () => within(changeWatch.hasChanged),
      readUnreported: () => within(changeWatch.readUnreported),
    },
    htbCounters: { read: (link) => within(() => htbCounters.read(link)) },
    setCounters: (table, set) => within(() => setCounters(table, set)),
    readTable: (name) => within(() => readTable(name)),
    deleteFlows: kernelConntrack(within),
    sysctls: procSysctls(within),
    tuneReceiving: (links) => within(() => tuneReceiving(links)),
  };
}
