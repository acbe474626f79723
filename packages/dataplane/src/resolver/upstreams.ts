/** Reads the host's own resolvers from resolv.conf(5). */
import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { networkInterfaces } from "node:os";

const RESOLVED_STUBS = ["127.0.0.53", "127.0.0.54"];

/**
 * Returns them in order. systemd-resolved's stub also answers from /etc/hosts, so its own servers take its place. It
 * follows them if they are all silent, because it may reach them over TLS.
 */
export function readHostResolvers(isSilent: (server: string) => boolean): string[] {
  const listed = nameserversIn("/etc/resolv.conf").flatMap((server) => {
    const behind = RESOLVED_STUBS.includes(server) ? nameserversIn("/run/systemd/resolve/resolv.conf") : [];
    return behind.every(isSilent) ? [...behind, server] : behind;
  });
  return [...new Set(listed)];
}

/** Turns `fe80::1%2`, as systemd-resolved writes it, into `fe80::1%eth0`. Node's sockets know interfaces only by name. */
export function withInterfaceName(server: string): string {
  return server.replace(/(?<=%)\d+$/, (index) => {
    const interfaces = Object.entries(networkInterfaces());
    return (
      interfaces.find(([, addresses]) => addresses?.some(({ scopeid }) => scopeid === Number(index)))?.[0] ?? index
    );
  });
}

function nameserversIn(path: string): string[] {
  try {
    const lines = readFileSync(path, "latin1").matchAll(/^nameserver[ \t]+([0-9A-Fa-f.:]+(?:%[\w.-]+)?)(?![^\s#;])/gm);
    return [...lines]
      .map(([, address = ""]) => (address === "0.0.0.0" ? "127.0.0.1" : withInterfaceName(address)))
      .filter((address) => isIP(address) !== 0);
  } catch {
    return [];
  }
}
