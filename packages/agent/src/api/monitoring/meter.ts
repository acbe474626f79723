/** Interprets the fields in the replies of the data plane's traffic meter. */

import { formatPorts, hasPorts, ICMPV6, PROTOCOLS } from "@arctic/core/access";
import type { FlowSide } from "@arctic/dataplane";

export const hasLocalClient = (side: FlowSide): boolean => side === "entry" || side === "both";
export const hasLocalServer = (side: FlowSide): boolean => side === "exit" || side === "both";

/** Formats a protocol and a server's port in the notation of rules. */
export function portText(protocol: number, port: number | undefined): string {
  if (port !== undefined && hasPorts(protocol)) return formatPorts({ protocol, first: port, last: port });
  return formatPorts({ protocol: protocol === ICMPV6 ? PROTOCOLS.icmp : protocol, first: 0, last: 65_535 });
}
