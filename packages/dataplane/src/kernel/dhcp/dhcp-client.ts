import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { HUNG, isStopped, watchForHang } from "../../base/linux/hangs.ts";
import { confinement } from "../../base/linux/prerequisites.ts";
import { endProcess, type Runner, startProcess } from "../../base/linux/runner.ts";
import { DHCP_CLIENT_TIMING } from "../../base/timing/dhcp.ts";

/**
 * Runs BusyBox's `udhcpc`, a DHCP client (RFC 2131), on one interface. The client probes an offered address with ARP,
 * declines the address if another host uses it, renews the lease, and releases it at the end. The data plane itself
 * assigns the address to the interface.
 */

export interface DhcpClientOptions {
  readonly link: string;
  /** The event script, see {@link EVENT_SCRIPT}. */
  readonly script: string;
  /** The interface's previous address, without its prefix length. The client requests this address first. */
  readonly address: string | undefined;
  /** Called for each new or renewed lease, and with `undefined` when the server refuses the address or the lease has ended. */
  readonly onLease: (lease: { readonly cidr: string; readonly seconds: number } | undefined) => void;
  /** Called for each line that the client logs. */
  readonly onMessage: (text: string) => void;
  /** Called with the process's last message if it exits unexpectedly. */
  readonly onEnd: (reason: string) => void;
}

export interface DhcpClient {
  /** Releases the lease and stops the client. */
  release(): Promise<void>;
  /** Stops the client without releasing the lease, so that a later client can continue it. */
  kill(): void;
}

/** `udhcpc` runs this script for each event and passes the lease in variables. The script prints one line. */
export const EVENT_SCRIPT = '#!/bin/sh\necho "$1 $ip/$mask $lease"\n';

const OPTIONS = ["-f", "-R", "-a", "-t", "3", "-T", "2", "-A", "5"];

export function startDhcpClient({ link, script, address, onLease, onMessage, onEnd }: DhcpClientOptions): DhcpClient {
  const request = address === undefined ? [] : ["-r", address];
  const udhcpc = ["busybox", "udhcpc", ...OPTIONS, "-i", link, "-s", script, ...request];
  const child = startProcess("setpriv", [...confinement(), ...udhcpc]);
  let isOurEnd = false;
  let lastError = "";
  let hasStarted = false;
  onLines(child.stderr, (line) => {
    onMessage(line);
    lastError = line;
  });
  onLines(child.stdout, (line) => {
    const [event, cidr = "", seconds] = line.split(" ");
    if (event === "bound" || event === "renew") onLease({ cidr, seconds: Number(seconds) });
    // Ignore the initial `deconfig` event, which asks to clear the interface. The previous address stays until its
    // lease ends.
    else if (event === "nak" || (event === "deconfig" && hasStarted)) onLease(undefined);
    hasStarted = true;
  });
  // The client sleeps for most of a lease and cannot be queried, so only its process state reveals a hang.
  const endWatch = watchForHang(
    () => !isStopped(child.pid),
    () => {
      lastError = HUNG;
      child.kill("SIGKILL");
    },
  );
  const ended = (reason: string): void => {
    endWatch();
    if (!isOurEnd) onEnd(reason);
    isOurEnd = true;
  };
  child.on("error", (error) => ended(error.message));
  child.on("exit", () => ended(lastError || "it ended"));
  return {
    release: async () => {
      isOurEnd = true;
      await endProcess(child, DHCP_CLIENT_TIMING.releaseLimitMs);
    },
    kill: () => {
      isOurEnd = true;
      child.kill("SIGKILL");
    },
  };
}

function onLines(input: Readable | null, onLine: (line: string) => void): void {
  if (input) createInterface({ input }).on("line", onLine);
}

export async function hasDhcpClient(runner: Runner): Promise<boolean> {
  const { code, stdout } = await runner.run(["busybox", "--list"]);
  return code === 0 && /^udhcpc$/m.test(stdout);
}
