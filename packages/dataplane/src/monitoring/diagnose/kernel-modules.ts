import { type FactsOf, fault, type ModuleEffect } from "@arctic/core/faults";
import { hasConntrackNetlink } from "../../base/linux/netlink/conntrack.ts";
import type { Runner } from "../../base/linux/runner.ts";
import { KERNEL_MODULES_TIMING } from "../../base/timing/diagnose.ts";
import { type ScopedFault, stopping } from "../../plan/contract/inspection.ts";
import type { DesiredObjects } from "../../plan/desired/desired.ts";

/**
 * Finds the kernel modules that this host lacks, by using each module once in a temporary network namespace. Reading a
 * list of modules would not work: a container has no such list, and a module may be built in or blocked from loading.
 */

type Objects = Pick<DesiredObjects, "links" | "limits">;

interface Module {
  readonly name: string;
  /** What happens without the module. */
  readonly effect: ModuleEffect;
  /** A line of batch input that uses the module. */
  readonly line: string;
  /** Whether the host needs the module for these objects. If absent, the host needs it whenever it carries traffic. */
  readonly isNeeded?: (objects: Objects) => boolean;
}

/** A program, and the modules that it can try. */
interface Trial {
  readonly command: readonly [program: string, ...string[]];
  readonly debianPackage: string;
  /** The module that the other modules' trials depend on. Its line precedes theirs. */
  readonly base: Module;
  readonly others: readonly Module[];
}

const hasLimits = ({ limits }: Objects): boolean => limits.length > 0;

const rule = (name: string, type: "filter" | "nat", hook: string, text: string): Module => ({
  name,
  effect: "no_traffic",
  line: `table inet trial { chain ${name} { type ${type} hook ${hook} priority 0; ${text}; }; }`,
});

const TRIALS: readonly Trial[] = [
  {
    command: ["ip", "-batch", "-"],
    debianPackage: "iproute2",
    base: { name: "veth", effect: "no_traffic", line: "link add name trial0 type veth peer name trial1" },
    others: [
      { name: "vxlan", effect: "only_tcp", line: "link add name trial2 type vxlan id 1 dstport 4789" },
      { name: "macvlan", effect: "no_traffic", line: "link add name trial3 link trial0 type macvlan mode bridge" },
    ],
  },
  {
    command: ["tc", "-batch", "-"],
    debianPackage: "iproute2",
    base: {
      name: "sch_htb",
      effect: "only_tcp_limited",
      line: "qdisc add dev lo root handle 1: htb",
      isNeeded: hasLimits,
    },
    others: [
      {
        name: "sch_tbf",
        effect: "long_queues",
        // The kernel logs a warning if the burst is below the interface's MTU.
        line: "qdisc replace dev lo root handle 2: tbf rate 10mbit burst 100000b limit 100000b",
        isNeeded: hasLimits,
      },
    ],
  },
  {
    command: ["nft", "-f", "-"],
    debianPackage: "nftables",
    base: { name: "nf_tables", effect: "no_traffic", line: "add table inet trial" },
    others: [
      rule("nft_ct", "filter", "prerouting", "ct mark 1 accept"),
      rule("nft_chain_nat", "nat", "postrouting", "accept"),
      rule("nft_nat", "nat", "postrouting", "snat ip to 192.0.2.1"),
      rule("nft_masq", "nat", "postrouting", "masquerade"),
      rule("nft_tproxy", "filter", "prerouting", "meta l4proto tcp tproxy to :1"),
      rule("nft_socket", "filter", "prerouting", "socket transparent 1 accept"),
      rule("nft_fib_inet", "filter", "prerouting", "fib daddr type local accept"),
      rule("nft_reject_inet", "filter", "forward", "reject"),
      rule("nft_limit", "filter", "forward", "limit rate 1/second accept"),
      rule("nft_log", "filter", "forward", "log group 1"),
    ],
  },
];

const NO_CONNTRACK_NETLINK: Missing = {
  module: {},
  facts: { cause: "no_module", module: "nf_conntrack_netlink", effect: "outdated_flows" },
};

/** The runner's exit codes for a program that hung and for a program that is missing. */
const HUNG = 124;
const MISSING = 127;

interface Missing {
  readonly module: Pick<Module, "isNeeded">;
  readonly facts: FactsOf<"module_missing">;
}

/** Tries the modules on first use. Afterwards it repeats only the failed trials, at most once a minute. */
export class KernelModules {
  readonly #runner: Runner;
  #openTrials = TRIALS;
  #last: { readonly atMs: number; readonly missing: Promise<Missing[]> } | undefined;

  constructor(runner: Runner) {
    this.#runner = runner;
  }

  /** Reports each missing module or program. The fault is an error if the desired state needs the module. */
  async faults(
    desired: { readonly host: Objects; readonly inner?: Objects | undefined } | undefined,
  ): Promise<ScopedFault[]> {
    if (this.#last === undefined || performance.now() - this.#last.atMs > KERNEL_MODULES_TIMING.retryMs)
      this.#last = { atMs: performance.now(), missing: this.#findMissing() };
    const namespaces = [desired?.host, desired?.inner].filter((objects) => objects !== undefined);
    return (await this.#last.missing).map(({ module, facts }) =>
      namespaces.some((objects) => module.isNeeded?.(objects) ?? objects.links.length > 0)
        ? stopping("all", fault("module_missing", facts))
        : { ...fault("optional_module_missing", facts), severity: "info" },
    );
  }

  async #findMissing(): Promise<Missing[]> {
    const missing: Missing[] = hasConntrackNetlink() ? [] : [NO_CONNTRACK_NETLINK];
    const trials = this.#openTrials;
    // Without CAP_SYS_ADMIN nothing can be tried.
    if (trials.length === 0 || (await this.#runner.run(["unshare", "--net", "true"])).code !== 0) return missing;
    const outcomes = await Promise.all(trials.map((trial) => runTrial(this.#runner, trial)));
    this.#openTrials = trials.filter((_, at) => outcomes[at]?.length !== 0);
    return [...missing, ...outcomes.flat()];
  }
}

async function runTrial(runner: Runner, { command, debianPackage, base, others }: Trial): Promise<Missing[]> {
  const attempt = (...modules: readonly Module[]) =>
    runner.run(["unshare", "--net", ...command], modules.map(({ line }) => `${line}\n`).join(""));
  const { code } = await attempt(base, ...others);
  if (code === 0 || code === HUNG) return [];
  const [program] = command;
  if (code === MISSING)
    return [
      { module: base, facts: { cause: "no_program", program, debian_package: debianPackage, effect: base.effect } },
    ];
  const missing: Missing[] = [];
  for (const module of [base, ...others]) {
    const result = await (module === base ? attempt(base) : attempt(base, module));
    if (result.code === 0 || result.code === HUNG) continue;
    const [error = ""] = result.stderr.trim().split("\n");
    missing.push({
      module,
      facts: { cause: "trial_failed", module: module.name, effect: module.effect, program, error },
    });
    if (module === base) break;
  }
  return missing;
}
