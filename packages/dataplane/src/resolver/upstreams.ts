/**
 * Reads the host's own resolvers from resolv.conf(5). dnsmasq could read that file itself, but it misses changes if the
 * file is a mount point, as in a container.
 */
import { readFileSync } from "node:fs";
import { isIP } from "node:net";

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

function nameserversIn(path: string): string[] {
  try {
    const lines = readFileSync(path, "latin1").matchAll(/^nameserver[ \t]+([0-9A-Fa-f.:]+(?:%[\w.-]+)?)(?![^\s#;])/gm);
    return [...new Set([...lines].map(([, address = ""]) => (address === "0.0.0.0" ? "127.0.0.1" : address)))].filter(
      (address) => isIP(address) !== 0,
    );
  } catch {
    return [];
  }
}
