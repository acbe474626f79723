import * as z from "zod";

/** The loss on the way from this host to a peer, and what its repair costs. */
export const pathRepairSchema = z.object({
  peer_id: z.string(),
  /** The share of the latest probes that the line has lost, from 0 to 1. Copies do not hide it. Absent unless a loss was suspected. */
  loss: z.number().min(0).optional(),
  is_repairing: z.boolean(),
  /** The bytes of all copies since the data plane has started, and their present rate in bits per second. */
  copy_bytes: z.int().min(0),
  copy_bps: z.int().min(0),
});
export type PathRepair = z.infer<typeof pathRepairSchema>;

/** What a link has sent since its last sample, as the kernel counted it. The repair of loss needs that. */
export const linkSampleSchema = z.object({
  /** Of the peer's certificate. */
  fingerprint: z.string(),
  address: z.union([z.ipv4(), z.ipv6()]),
  carriesSmallFlows: z.boolean(),
  bytes: z.number().min(0),
  /** The segments that it has sent again. */
  resent: z.number().min(0),
  segmentBytes: z.int().min(64),
  /** The present round trip, and the least one. */
  roundTripMs: z.number().min(0),
  baseMs: z.number().min(0),
  /** Whether it had more to send than the path took. */
  isBacklogged: z.boolean(),
  /** Whether it carried data of an interactive flow. */
  isInteractive: z.boolean().optional(),
});
export type LinkSample = z.infer<typeof linkSampleSchema>;
