import { reworded } from "@arctic/core/faults";
import type { Inspection, Trace } from "../../plan/contract/inspection.ts";
import type { UplinkObservation } from "../../plan/contract/uplinks.ts";

/** Describes the uplinks in traces and inspections. Pure. */

/** Adds each uplink's state to the hop between the two hosts. */
export function withUplinks(trace: Trace, uplinks: readonly UplinkObservation[] = []): Trace {
  if (uplinks.length === 0) return trace;
  const all = uplinks.map(uplinkText).join("; ");
  const hops = trace.hops.map((hop) =>
    hop.name === "link" || hop.name === "tunnel" ? reworded(hop, (found) => `${found}. Uplinks: ${all}`) : hop,
  );
  return { ...trace, hops };
}

/** Reports the uplinks that do not work. Services continue over the other uplinks. */
export function uplinkFaults(uplinks: readonly UplinkObservation[] = []): Inspection["findings"] {
  return uplinks
    .filter(({ state }) => state !== "up" && state !== "unknown")
    .map(({ name, is_backup, reason }) => ({
      part: "speed",
      text: `${is_backup ? "backup " : ""}uplink ${name}: ${reason}`,
    }));
}

const CARRIES = { all: "the best", tcp: "carries TCP", nothing: "not in use" } as const;

function uplinkText({ name, state, carries, rtt_ms, loss, rate_in_bps, rate_out_bps }: UplinkObservation): string {
  const mbps = (bps: number): string => (bps / 1e6).toFixed(1);
  const details = [
    CARRIES[carries],
    ...(rtt_ms === undefined ? [] : [`${Math.round(rtt_ms)} ms`]),
    ...(loss === undefined ? [] : [`${(100 * loss).toFixed(1)} % loss`]),
    ...(carries === "nothing" ? [] : [`${mbps(rate_in_bps)} Mbit/s in, ${mbps(rate_out_bps)} out`]),
  ];
  return `${name} is ${state.replace("tcp_only", "up for TCP only")} (${details.join(", ")})`;
}
