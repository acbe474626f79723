import { hasConntrackNetlink } from "../linux/netlink/conntrack.ts";
import type { Runner } from "../linux/runner.ts";
import type { DesiredObjects } from "../planning/desired.ts";
import type { Finding } from "./conflict-findings.ts";

/**
 * Finds the kernel modules that this host lacks, by using each module once in a temporary network namespace. Reading a
 * list of modules would not work: a container has no such list, and a module may be built in or blocked from loading.
 */

type Objects = Pick<DesiredObjects, "links" | "limits">;

interface Module {
  readonly name: string;
  /** Completes the sentence "Without it, …". */
  readonly without: string;
  /** A line of batch input that uses the module. */
  readonly line: string;
  /** Whether the host needs the module for these objects. If absent, the host needs it whenever it carries traffic. */
  readonly isNeeded?: (objects: Objects) => boolean;
}

/** A program, and the modules that it can try. */
interface Trial {
  readonly command: readonly string[];
  readonly debianPackage: string;
  /** The module that the other modules' trials depend on. Its line precedes theirs. */
  readonly base: Module;
  readonly others: readonly Module[];
}

const hasLimits = ({ limits }: Objects): boolean => limits.length > 0;
const NO_TRAFFIC = "this host carries no traffic";
const NO_LIMITS = "bandwidth limits apply only to TCP";

const rule = (name: string, type: "filter" | "nat", hook: string, text: string): Module => ({
  name,
  without: NO_TRAFFIC,
  line: `table inet trial { chain ${name} { type ${type} hook ${hook} priority 0; ${text}; }; }`,
});

const TRIALS: readonly Trial[] = [
  {
    command: ["ip", "-batch", "-"],
    debianPackage: "iproute2",
    base: { name: "veth", without: NO_TRAFFIC, line: "link add name trial0 type veth peer name trial1" },
    others: [
      { name: "vxlan", without: "only TCP is carried", line: "link add name trial2 type vxlan id 1 dstport 4789" },
      { name: "macvlan", without: NO_TRAFFIC, line: "link add name trial3 link trial0 type macvlan mode bridge" },
    ],
  },
  {
    command: ["tc", "-batch", "-"],
    debianPackage: "iproute2",
    base: { name: "sch_htb", without: NO_LIMITS, line: "qdisc add dev lo root handle 1: htb", isNeeded: hasLimits },
    others: [
      {
        name: "sch_tbf",
        without: "the queues of bandwidth limits are too long",
        // The kernel logs a warning if the burst is below the interface's MTU.
        line: "qdisc replace dev lo root handle 2: tbf rate 10mbit burst 100000b limit 100000b",
        isNeeded: hasLimits,
      },
    ],
  },
  {
    command: ["nft", "-f", "-"],
    debianPackage: "nftables",
    base: { name: "nf_tables", without: NO_TRAFFIC, line: "add table inet trial" },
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

const CONNTRACK_NETLINK = {
  name: "nf_conntrack_netlink",
  without: "running flows do not follow a change of the rules",
};

/** The runner's exit codes for a program that hung and for a program that is missing. */
const HUNG = 124;
const MISSING = 127;

const RETRY_MS = 60_000;

interface Missing {
  readonly module: Pick<Module, "isNeeded">;
  readonly text: string;
}

/** Tries the modules on first use. Afterwards it repeats only the failed trials, at most once a minute. */
export class KernelModules {
  readonly #runner: Runner;
  #openTrials = TRIALS;
  #last: { readonly atMs: number; readonly missing: Promise<Missing[]> } | undefined;

  constructor(runner: Runner) {
    this.#runner = runner;
  }

  /** Reports each missing module or program. The finding is an error if the desired state needs the module. */
  async findings(
    desired: { readonly host: Objects; readonly inner?: Objects | undefined } | undefined,
  ): Promise<Finding[]> {
    if (this.#last === undefined || performance.now() - this.#last.atMs > RETRY_MS)
      this.#last = { atMs: performance.now(), missing: this.#findMissing() };
    const namespaces = [desired?.host, desired?.inner].filter((objects) => objects !== undefined);
    return (await this.#last.missing).map(({ module, text }) =>
      namespaces.some((objects) => module.isNeeded?.(objects) ?? objects.links.length > 0)
        ? { code: "module_missing", severity: "error", part: "all", text }
        : { code: "optional_module_missing", severity: "info", text },
    );
  }

  async #findMissing(): Promise<Missing[]> {
    const missing: Missing[] = hasConntrackNetlink() ? [] : [{ module: {}, text: moduleText(CONNTRACK_NETLINK) }];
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
  if (code === MISSING) {
    const text = `this host has no program ${command[0]}. Without it, ${base.without}: install the package ${debianPackage}`;
    return [{ module: base, text }];
  }
  const missing: Missing[] = [];
  for (const module of [base, ...others]) {
    const result = await (module === base ? attempt(base) : attempt(base, module));
    if (result.code === 0 || result.code === HUNG) continue;
    const answer = `${command[0]} says: ${result.stderr.trim().split("\n")[0]}`;
    missing.push({ module, text: `${moduleText(module)} (${answer})` });
    if (module === base) break;
  }
  return missing;
}

const moduleText = ({ name, without }: Pick<Module, "name" | "without">): string =>
  `this host's kernel lacks the module ${name}. Without it, ${without}: run modprobe ${name}, and if that fails, install the ` +
  "kernel's extra modules, on Ubuntu with apt install linux-modules-extra-$(uname -r)";
