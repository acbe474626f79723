import { describe, expect, it } from "vitest";
import * as LIMITS from "../../../packages/core/src/base/limits.ts";
import { SimulatedCluster } from "./cluster.ts";

const HOSTS = 60;
const BLOCKED_MS = 6000;
const SECONDS = 60;
/** Reports must stop at least this long before the end of the run. */
const QUIET_SECONDS = 10;

/** Hosts that share a 5 MB/s link. Other traffic saturates the link for 6 s, so that pings time out everywhere. */
function blockedCluster(): SimulatedCluster {
  const cluster = new SimulatedCluster(HOSTS, 1);
  cluster.runFor(30_000);
  cluster.wire.bytesPerMs = 5000;
  cluster.wire.busyUntil = cluster.now + BLOCKED_MS;
  return cluster;
}

describe("a saturated link on which all members suspect each other", () => {
  it("recovers: connectivity reports are bounded and end, and all members connect again", () => {
    const cluster = blockedCluster();
    let reports = 0;
    let lastReportAt = 0;
    cluster.onSend = (_, text) => {
      if (!text.startsWith('{"type":"push"') || !text.includes('"kind":"connectivity"')) return;
      reports += 1;
      lastReportAt = cluster.now;
    };
    cluster.runFor(SECONDS * 1000);
    const ofOne = LIMITS.reportBurst + (SECONDS * 1000) / LIMITS.reportEveryMs;
    expect(reports).toBeGreaterThan(HOSTS * LIMITS.reportLinks);
    expect(reports).toBeLessThanOrEqual(HOSTS * LIMITS.reportLinks * ofOne);
    expect(lastReportAt).toBeLessThan(cluster.now - QUIET_SECONDS * 1000);
    expect(cluster.wire.busyUntil).toBeLessThan(cluster.now + 100);
    const views = cluster.hosts.flatMap(({ node }) => node.peers.list());
    expect(views.filter(({ reachability }) => reachability === "unreachable")).toEqual([]);
    expect(views.filter(({ reachability }) => reachability === "connected").length).toBeGreaterThan(6 * HOSTS);
  });
});
