import * as z from "zod";

/** The loss on the path from this host to a peer, and the cost of its repair. */
export const pathRepairSchema = z.object({
  peer_id: z.string(),
  /**
   * The fraction of recent probes that were lost, from 0 to 1. Duplicates do not mask it. Absent with fewer than 100
   * probes.
   */
  loss: z.number().min(0).optional(),
  /**
   * The TCP segments and probes that have reached the peer, and that were lost, since the data plane started. Duplicates
   * do not mask this loss.
   */
  packets: z.object({ delivered: z.number().min(0), lost: z.number().min(0) }).optional(),
  is_repairing: z.boolean(),
  /** The bytes of all duplicates since the data plane started, and their current rate in bits per second. */
  copy_bytes: z.int().min(0),
  copy_bps: z.int().min(0),
});
export type PathRepair = z.infer<typeof pathRepairSchema>;

/** What a link has sent since its last sample, as the kernel counted it. Loss repair uses it. */
export const linkSampleSchema = z.object({
  /** The fingerprint of the peer's certificate. */
  fingerprint: z.string(),
  address: z.union([z.ipv4(), z.ipv6()]),
  carriesSmallFlows: z.boolean(),
  bytes: z.number().min(0),
  /** The number of retransmitted segments. */
  resent: z.number().min(0),
  /** The number of segments that the peer has received, and that it has reported as received twice. */
  delivered: z.number().min(0).optional(),
  duplicated: z.number().min(0).optional(),
  segmentBytes: z.int().min(64),
  /** The current and the minimum round-trip time. */
  roundTripMs: z.number().min(0),
  baseMs: z.number().min(0),
  /** Whether the link had more to send than the path accepted. */
  isBacklogged: z.boolean(),
  /** The worker's estimate of the path's rate from this address. `isLimit`: the path was full at that rate. */
  rate: z.object({ localAddress: z.string().max(64), bytesPerMs: z.number().min(0), isLimit: z.boolean() }).optional(),
});
export type LinkSample = z.infer<typeof linkSampleSchema>;
