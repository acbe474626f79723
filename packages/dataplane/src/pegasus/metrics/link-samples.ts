import * as z from "zod";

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
});
export type LinkSample = z.infer<typeof linkSampleSchema>;
