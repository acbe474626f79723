import { readFileSync } from "node:fs";
import type { LicenseRoot } from "@arctic/core";
import type { AgentConfig } from "./settings.ts";

/** The privileges of this process. */
export interface Privileges {
  readonly uid: number | undefined;
  /** The effective Linux capabilities in the kernel's format (hex). Absent if the kernel does not report them. */
  readonly capabilities: string | undefined;
}

/** Returns the effective security posture for one log line: what is open, and to whom. */
export function postureOf(config: AgentConfig, port: number, roots: readonly LicenseRoot[], privileges: Privileges) {
  const hasCapabilities = privileges.capabilities !== undefined && !/^0*$/.test(privileges.capabilities);
  return {
    listens_on: `${config.apiHost ?? "every address"}, port ${port}`,
    tls: "1.3 only",
    plain_http: config.plainHttp ? "served to every host" : "served to this host only",
    bootstrap: config.isBootstrapOpen
      ? "by anyone with a license from a root that is limited to its customer"
      : "from this host, with the recovery token, or with the key of a root that is limited to its customer",
    license_roots: roots.map(({ key_id, customer_id }) => `${key_id} for ${customer_id ?? "every customer"}`),
    peers_on_loopback: config.allowLoopbackPeers ? "dialled" : "never dialled",
    uid: privileges.uid,
    capabilities: privileges.capabilities,
    /** Settings that are more permissive than the defaults, and unnecessary privileges. */
    loosened: [
      ...(config.plainHttp ? ["API_PLAIN_HTTP"] : []),
      ...(config.isBootstrapOpen ? ["ARCTIC_OPEN_BOOTSTRAP"] : []),
      ...(config.allowLoopbackPeers ? ["ALLOW_LOOPBACK_PEERS"] : []),
      ...(privileges.uid === 0 || hasCapabilities ? ["the agent has root or capabilities, and needs neither"] : []),
    ],
  };
}

/** Reads this process's privileges from the kernel (proc_pid_status(5)). */
export function ownPrivileges(): Privileges {
  return { uid: process.getuid?.(), capabilities: capabilitiesIn("/proc/self/status") };
}

function capabilitiesIn(path: string): string | undefined {
  try {
    return /^CapEff:\s*([0-9a-f]+)$/m.exec(readFileSync(path, "utf8"))?.[1];
  } catch {
    return undefined;
  }
}
