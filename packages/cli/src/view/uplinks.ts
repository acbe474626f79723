import type { Report } from "@arctic/client";
import { bytesText } from "./format.ts";
import { fields, table } from "./table.ts";

/** Formats a row for each uplink of a host, followed by the uplinks' problems. */
export function uplinksText(uplinks: NonNullable<Report["uplinks"]>): string {
  const mbps = (bps: number): string => (bps / 1e6).toFixed(1);
  const rows = table(
    [
      { head: "uplink", cell: ({ name, is_backup }) => (is_backup ? `${name} (backup)` : name) },
      { head: "state", cell: ({ state }) => state.replace("tcp_only", "TCP only") },
      { head: "carries", cell: ({ carries }) => carries.replace("tcp", "TCP") },
      {
        head: "round trip",
        align: "right",
        cell: ({ rtt_ms }) => (rtt_ms === undefined ? "-" : `${Math.round(rtt_ms)} ms`),
      },
      { head: "loss", align: "right", cell: ({ loss }) => (loss === undefined ? "-" : `${(100 * loss).toFixed(1)} %`) },
      { head: "mbit/s in/out", cell: (one) => `${mbps(one.rate_in_bps)} / ${mbps(one.rate_out_bps)}` },
      { head: "bytes in/out", cell: (one) => `${bytesText(one.bytes_in)} / ${bytesText(one.bytes_out)}` },
    ],
    uplinks,
  );
  const reasons = fields(uplinks.map(({ name, reason }) => [name, reason]));
  return reasons === "" ? rows : `${rows}\n\n${reasons}`;
}
