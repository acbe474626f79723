import { setTimeout as sleep } from "node:timers/promises";
import { arcticGateways } from "@arctic/testkit/sites/gateways.ts";
import { addressOf, makeSites, wireUp } from "@arctic/testkit/sites/sites.ts";
import { namespaceNamed, pidsOf, processorSeconds } from "../dataplane/load.ts";
import type { Open } from "../dataplane/testbeds.ts";

/** The cost of a gateway with one peer, while nobody works. */

export interface IdleSiteCost {
  /** The frames on the uplink, in both directions. */
  readonly monthlyMb: number;
  /** All processes of the gateway, and the programs that they have started. */
  readonly cpuPercent: number;
}

export const PING_EVERY_S = 30;
const SETTLE_S = 60;
const MONTH_S = 30 * 24 * 3600;

export interface IdleSite {
  /** A built checkout to run instead of this checkout. */
  readonly checkout?: string;
  readonly isMetered?: boolean;
  /** Whether a host of the other site pings this site now and then. */
  readonly isPinged?: boolean;
}

export async function measureIdleSite(open: Open, seconds: number, site: IdleSite): Promise<IdleSiteCost> {
  const sites = await open(makeSites(1));
  await wireUp(sites, 1);
  const settingsOf = (gateway: string) => (site.isMetered && gateway === "entry" ? { ARCTIC_METERED: "on" } : {});
  await arcticGateways(sites, site.checkout, settingsOf).connect();
  const ping = () =>
    sites.inside(
      "client0",
      "timeout",
      "60",
      "sh",
      "-c",
      `until ping -nqc 1 -W 1 ${addressOf("server0")}; do sleep 0.2; done`,
    );
  await ping();
  if (site.isPinged) sites.start("server0", "ping", "-nq", "-i", String(PING_EVERY_S), addressOf("client0"));
  await sleep(SETTLE_S * 1000);
  const pids = pidsOf(namespaceNamed(sites.name("entry")), /./);
  const count = async () => {
    const counters = ["rx_bytes", "tx_bytes"].map((name) => `/sys/class/net/eth0/statistics/${name}`);
    const lines = (await sites.inside("entry", "cat", ...counters)).split("\n");
    return { bytes: lines.reduce((sum, text) => sum + Number(text), 0), cpuS: processorSeconds(pids) };
  };
  const before = await count();
  await sleep(seconds * 1000);
  const after = await count();
  // Low figures count only if the site is still reachable.
  await ping();
  return {
    monthlyMb: ((after.bytes - before.bytes) / 1e6) * (MONTH_S / seconds),
    cpuPercent: (100 * (after.cpuS - before.cpuS)) / seconds,
  };
}
