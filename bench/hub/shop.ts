/** One whole gateway among the branches, behind the router's NAT. The benchmark measures its costs. */
import { readFileSync } from "node:fs";
import type { Cluster } from "@arctic/testkit/cluster/cluster.ts";
import type { World } from "@arctic/testkit/hosts/world.ts";
import { namespaceNamed, pidsOf, processorSeconds } from "../dataplane/load.ts";
import { HUB } from "./site-plan.ts";

/** Totals since the shop's start. */
export interface Costs {
  readonly uplinkBytes: number;
  readonly cpuSeconds: number;
  readonly writtenBytes: number;
  readonly logLines: number;
}

export async function costsOfShop(world: World<string>, cluster: Cluster<string>): Promise<Costs> {
  const counters = ["rx_bytes", "tx_bytes"].map((name) => `/sys/class/net/wan0/statistics/${name}`);
  const pids = pidsOf(namespaceNamed(world.name("shop")), /node|wireguard|dnsmasq/);
  return {
    uplinkBytes: sum((await world.inside("shop", "cat", ...counters)).split("\n").map(Number)),
    cpuSeconds: processorSeconds(pids),
    writtenBytes: sum(pids.map(writtenBytesOf)),
    logLines: cluster.logs().length,
  };
}

/** Opens a connection from the shop's till. Returns a function that tells whether it still carries an echo each second. */
export async function openTillConnection(world: World<string>): Promise<() => boolean> {
  const loop = 'while echo ping >&3 && read -u 3 answer; do echo "$answer"; sleep 1; done; echo ended';
  const till = world.start(
    "till",
    "bash",
    "-c",
    `trap '' PIPE; exec 3<>/dev/tcp/${HUB.server}/${HUB.echoPort}; ${loop}`,
  );
  await till.waitFor(/ping/);
  return () => !till.output().includes("ended");
}

/** Counts the bytes that the process has caused to be written to the disk. */
function writtenBytesOf(pid: number): number {
  return Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, one) => total + one, 0);
