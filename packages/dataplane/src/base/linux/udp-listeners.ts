/** Finds the programs' UDP sockets on a port, in /proc/net (proc_net(5)). */
import { readFileSync } from "node:fs";
import { endianness } from "node:os";
import { addressFromBytes, type IpAddress, ipv4Within } from "../addresses/cidr.ts";

/**
 * Returns the addresses of the unconnected sockets on a port, in a stable order. A wildcard address has the value 0.
 * The reading is synchronous, because this thread sometimes enters another namespace.
 */
export function readUdpListeners(port: number): IpAddress[] {
  const portText = port.toString(16).toUpperCase().padStart(4, "0");
  const listener = new RegExp(`^ *\\d+: ([0-9A-F]+):${portText} 0+:0000 `, "gm");
  const found = ["udp", "udp6"].flatMap((name) => [...tableText(name).matchAll(listener)].map(([, hex = ""]) => hex));
  return [...new Set(found)].sort().flatMap((hex) => addressFrom(hex) ?? []);
}

function tableText(name: string): string {
  try {
    return readFileSync(`/proc/thread-self/net/${name}`, "latin1");
  } catch {
    // A kernel without IPv6 has no such table.
    return "";
  }
}

/** The kernel prints an address as 32-bit words in the host's byte order. */
function addressFrom(hex: string): IpAddress | undefined {
  const bytes = Buffer.from(hex, "hex");
  const address = addressFromBytes(endianness() === "LE" ? bytes.swap32() : bytes);
  return address && ipv4Within(address);
}
