import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { poll } from "@arctic/testkit/base/poll.ts";
import type { Line } from "@arctic/testkit/hosts/emulated-line.ts";
import { arcticGateways, type Gateways, plainRouters } from "@arctic/testkit/sites/gateways.ts";
import { addressOf, emulateUplink, LANS, makeSites, type Sites, shell, wireUp } from "@arctic/testkit/sites/sites.ts";
import { NODE, type Open } from "../dataplane/testbeds.ts";
import { reportOf } from "../dataplane/traffic.ts";
import { startKcptun } from "../scorecard/kcptun.ts";
import { setBuffers } from "../wan/testbed.ts";
import type { Transfer } from "./file.ts";

/** Two sites at the ends of an emulated path, joined by Arctic or by a rival. */

export const WAYS = ["arctic", "cubic", "bbr", "kcptun"] as const;
export type Way = (typeof WAYS)[number];
export type Direction = "download" | "upload";

export interface Testbed {
  transfer(direction: Direction, bytes: number, limitS: number): Promise<Transfer>;
  /** Kills the agent and the data plane of the server's site, and starts them again. */
  restart(): Promise<void>;
  destroy(): Promise<void>;
}

const PORT = "9600";
const FILE = [...NODE, fileURLToPath(new URL("./file.ts", import.meta.url))];
const ENDPOINTS = ["client0", "server0"] as const;

/** @param checkout a built checkout to run instead of this checkout. */
export async function openTestbed(open: Open, line: Line, way: Way, checkout?: string): Promise<Testbed> {
  const sites = await open(makeSites(1, ["line"]));
  await wireUp(sites, 1);
  await emulateUplink(sites, line);
  for (const host of ENDPOINTS) await tune(sites, host, way === "bbr");
  await sites.start("server0", ...FILE, "serve", PORT).waitFor(/listening/);
  const gateways: Gateways = way === "arctic" ? arcticGateways(sites, checkout) : plainRouters(sites);
  await gateways.connect();
  const server = way === "kcptun" ? await joinByKcptun(sites, line) : addressOf("server0");
  const transfer: Testbed["transfer"] = (direction, bytes, limitS) =>
    reportOf(sites, "client0", [...FILE, direction, server, PORT, String(bytes), String(limitS)]);
  const untilConnected = () =>
    poll(90_000, async () => {
      const greeting = await transfer("download", 1, 5).catch(() => undefined);
      if (greeting?.isComplete !== true) await sleep(500);
      return greeting?.isComplete ? undefined : `no connection passes ${way}`;
    });
  await untilConnected();
  return {
    transfer,
    restart: async () => {
      await gateways.killMainProcesses("exit");
      await gateways.start("exit");
      await untilConnected();
    },
    destroy: sites.destroy,
  };
}

/** A route chooses the congestion control, whatever this machine's default is. */
async function tune(sites: Sites, host: (typeof ENDPOINTS)[number], isTuned: boolean): Promise<void> {
  const gateway = addressOf(host).replace(/\d+$/, "1");
  await shell(
    sites,
    host,
    `ip route replace default via ${gateway} congctl ${isTuned ? "bbr" : "cubic"}`,
    "sysctl -qw net.ipv4.tcp_no_metrics_save=1",
  );
  await setBuffers(sites, host, isTuned ? "tuned" : "stock");
}

/** Returns the address that leads to the server. */
async function joinByKcptun(sites: Sites, line: Line): Promise<string> {
  const address = `${LANS.entry}.1`;
  await startKcptun(sites, line, {
    entry: { host: "entry", listens: `${address}:${PORT}` },
    exit: { host: "exit", address: addressOf("exit") },
    target: `${addressOf("server0")}:${PORT}`,
  });
  return address;
}
