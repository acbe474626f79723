import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { type Runner, startProcess } from "../linux/runner.ts";

/**
 * Runs one `udhcpc` (BusyBox), a DHCP client (RFC 2131), on a link. It probes an offered address by ARP, declines one that
 * another host uses, renews the lease and releases it at the end. The data plane itself sets the address on the link.
 */

export interface DhcpClientOptions {
  readonly link: string;
  /** The event script, see {@link EVENT_SCRIPT}. */
  readonly script: string;
  /** The address that the link had before, without its prefix length. The client asks for it first. */
  readonly address: string | undefined;
  /** Called for each new or renewed lease, and with `undefined` when the lease is lost or no server answers. */
  readonly onLease: (cidr: string | undefined) => void;
  /** Called for each line that the client logs. */
  readonly onMessage: (text: string) => void;
  /** Called when the process ends by itself, with its last message. */
  readonly onEnd: (reason: string) => void;
}

export interface DhcpClient {
  /** Gives the address back to the server and ends. */
  release(): Promise<void>;
  /** Ends without releasing the lease, so that a later client can continue it. */
  kill(): void;
}

/** `udhcpc` runs this script for each event and passes the lease in variables. The script prints one line. */
export const EVENT_SCRIPT = '#!/bin/sh\necho "$1 $ip/$mask"\n';

const RELEASE_LIMIT_MS = 3_000;
const OPTIONS = ["-f", "-R", "-a", ...["-t", "3"], ...["-T", "2"], ...["-A", "5"]];

export function startDhcpClient({ link, script, address, onLease, onMessage, onEnd }: DhcpClientOptions): DhcpClient {
  const request = address === undefined ? [] : ["-r", address];
  const udhcpc = ["busybox", "udhcpc", ...OPTIONS, "-i", link, "-s", script, ...request];
  const child = startProcess("setpriv", ["--pdeathsig", "KILL", ...udhcpc]);
  let isOurEnd = false;
  let lastError = "";
  let hasStarted = false;
  let rest = "";
  child.stderr?.setEncoding("utf8").on("data", (chunk: string) => {
    for (const text of chunk.trim().split("\n")) onMessage(text);
    lastError = chunk.trim().split("\n").at(-1) ?? lastError;
  });
  child.stdout?.setEncoding("utf8").on("data", (chunk: string) => {
    const lines = (rest + chunk).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) {
      const [event, cidr] = line.split(" ");
      if (event === "bound" || event === "renew") onLease(cidr);
      // The first event asks for a link without addresses. The previous address stays until the server has answered.
      else if (event === "leasefail" || (event === "deconfig" && hasStarted)) onLease(undefined);
      hasStarted = true;
    }
  });
  const ended = (reason: string): void => {
    if (!isOurEnd) onEnd(reason);
    isOurEnd = true;
  };
  child.on("error", (error) => ended(error.message));
  child.on("exit", () => ended(lastError || "it ended"));
  return {
    release: async () => {
      isOurEnd = true;
      await end(child);
    },
    kill: () => {
      isOurEnd = true;
      child.kill("SIGKILL");
    },
  };
}

async function end(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const exited = once(child, "exit");
  child.kill("SIGTERM");
  const timer = setTimeout(() => child.kill("SIGKILL"), RELEASE_LIMIT_MS);
  await exited;
  clearTimeout(timer);
}

/** Says what to install if this host has no DHCP client. */
export async function findMissingDhcpClient(runner: Runner): Promise<string | undefined> {
  const { code, stdout } = await runner.run(["busybox", "--list"]);
  if (code === 0 && /^udhcpc$/m.test(stdout)) return undefined;
  return "this host has no DHCP client: install the package busybox";
}
