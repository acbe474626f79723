/** A fault that this host has detected, with the traffic that it affects. */

import { type Fault, type FaultCode, faultText } from "@arctic/core/faults";
import type { HostFault, HostFaultCode, Inspection } from "./inspection.ts";

/**
 * A part of a service's traffic: everything, TCP, everything except TCP, the service's own interface, one of its routes,
 * or the path from the exit into its networks.
 */
export type Part = "all" | "tcp" | "tunnel" | "interface" | "route" | "exit";

/** An error stops a part of the traffic, a warning slows the traffic down, and `info` does neither. */
type Impact =
  | { readonly severity: "error"; readonly part: Part }
  | { readonly severity: "warning" | "info"; readonly part?: undefined };

/** `serviceId` is absent if the fault concerns all services. */
export type Finding<Code extends FaultCode = HostFaultCode> = Fault<Code> &
  Impact & { readonly serviceId?: string | undefined };

/** Returns the finding that a fault stops a part of the traffic of one service, or of all services. */
export function stopping<Code extends FaultCode>(part: Part, found: Fault<Code>, serviceId?: string): Finding<Code> {
  return { ...found, severity: "error", part, serviceId };
}

/** The API and the log have one field for both the severity and the part. */
export const impactText = ({ severity, part }: Impact): Inspection["findings"][number]["part"] =>
  part ?? (severity === "warning" ? "speed" : "nothing");

/** Returns a fault as the control socket sends it. `peerId` is the other end, if the fault concerns one peer. */
export function hostFaultOf({ code, facts }: Fault<HostFaultCode>, peerId?: string): HostFault {
  return { code, facts, detail: faultText({ code, facts }), ...(peerId !== undefined && { peer_id: peerId }) };
}
