import type { Log } from "./linux/log.ts";
import type { ChangeWatch } from "./linux/netlink/change-watch.ts";
import type { ClassUse } from "./linux/netlink/class-use.ts";
import type { NftGeneration } from "./linux/netlink/nft-generation.ts";
import type { PacketLog } from "./linux/netlink/packet-log.ts";
import type { UdpGro } from "./linux/netlink/udp-gro.ts";
import type { Runner } from "./linux/runner.ts";
import type { StateDir } from "./linux/state-dir.ts";
import type { Sysctls } from "./linux/sysctl.ts";
import type { StartPegasus } from "./pegasus/contract.ts";
import type { HostConfig } from "./planning/host-info.ts";

export interface DataplaneOptions {
  readonly version: string;
  readonly state: StateDir;
  readonly runner: Runner;
  readonly generation: NftGeneration;
  readonly changeWatch: ChangeWatch;
  readonly classUse: ClassUse;
  readonly sysctls: Sysctls;
  readonly udpGro: UdpGro;
  readonly startPegasus: StartPegasus;
  readonly packetLog?: PacketLog;
  readonly log: Log;
  readonly host: HostConfig;
  readonly pegasusPort: number;
  readonly workers: number;
  /** Log each TCP connection that enters here when it ends. */
  readonly flowLog: boolean;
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
  /** Called when the kernel has the stored plan's rules. From then on the network may start. */
  readonly onKernelReady?: () => void;
}
