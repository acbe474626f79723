import type { UplinkSetting, UplinkState } from "../../plan/contract/uplinks.ts";
import { type MeasuredUplink, UplinkChoice } from "./choice.ts";
import type { Probe, UplinkHealth } from "./health.ts";
import { TCP_PACE, UDP_PACE, UplinkMonitor } from "./monitor.ts";

/**
 * Measures the uplinks and chooses among them, primarily by UDP probes. While an uplink's UDP probes go unanswered,
 * slower TCP probes distinguish a dead uplink from an uplink that blocks UDP, and from peers that do not answer. Pure:
 * the caller sends the probes and supplies the time.
 */
export class UplinkSelector {
  readonly udp = new UplinkMonitor(UDP_PACE);
  readonly tcp = new UplinkMonitor(TCP_PACE);
  /** All uplinks, in the configured order. */
  uplinks: readonly MeasuredUplink[] = [];
  /** The uplinks that may be used, best first. */
  usable: readonly MeasuredUplink[] = [];
  readonly #settings: readonly UplinkSetting[];
  readonly #choice = new UplinkChoice();

  constructor(settings: readonly UplinkSetting[]) {
    this.#settings = settings;
  }

  /**
   * Updates `uplinks` and `usable`, and returns the probes to send now. Call it again at `udp.dueAt`.
   * @param present the uplinks that the host has, with a carrier, an address and a route.
   * @param isBusy whether the host carries traffic.
   */
  advance(present: ReadonlySet<string>, isBusy: boolean, now: number): Record<"udp" | "tcp", readonly Probe[]> {
    const areBackupsUsed = this.usable[0]?.isBackup === true;
    const monitored = this.#settings
      .filter(({ name }) => present.has(name))
      .map(({ name, isBackup }) => ({ name, isStandby: isBackup && !areBackupsUsed }));
    for (const monitor of [this.udp, this.tcp]) monitor.setUplinks(monitored);
    const udp = this.udp.advance(now, isBusy);
    const needsTcp = monitored.some(({ name }) => this.udp.healthOf(name)?.state !== "up");
    const tcp = needsTcp && now >= this.tcp.dueAt ? this.tcp.advance(now, false) : [];
    this.uplinks = this.#settings.map((setting) => this.#measured(setting));
    this.usable = this.#choice.update(this.uplinks, now);
    return { udp, tcp };
  }

  /**
   * Returns the best uplink that is known to reach the target over UDP. Undefined if the best uplink that might reach
   * the target has had no answer from it yet.
   */
  uplinkTo(target: string, now: number): string | undefined {
    const first = this.usable.find(({ name }) => this.udp.healthOf(name)?.misses(target, now) === false);
    return first !== undefined && this.udp.healthOf(first.name)?.rttMsTo(target) !== undefined ? first.name : undefined;
  }

  #measured(setting: UplinkSetting): MeasuredUplink {
    const udp = this.udp.healthOf(setting.name);
    const tcp = this.tcp.healthOf(setting.name);
    const state = udp === undefined || tcp === undefined ? "missing" : stateOf(udp, tcp);
    if (udp?.state === "up")
      return { ...setting, state, rttMs: this.udp.rttMsOf(setting.name), loss: udp.loss, recentLoss: udp.recentLoss };
    const rttMs = state === "up" || state === "tcp_only" ? this.tcp.rttMsOf(setting.name) : undefined;
    return { ...setting, state, rttMs, loss: undefined, recentLoss: 0 };
  }
}

function stateOf(udp: UplinkHealth, tcp: UplinkHealth): UplinkState {
  if (udp.state === "up") return "up";
  if (udp.state === "unknown") return tcp.answeredAt > udp.answeredAt || tcp.state === "down" ? tcp.state : "unknown";
  return tcp.state === "up" && tcp.answeredAt > udp.downAt ? "tcp_only" : "down";
}
