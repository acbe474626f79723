/** A question for this host's resolver, and its answer. */
import * as z from "zod";

export const lookupRequestSchema = z.strictObject({
  /** A complete name. No search domain is added. */
  name: z
    .string()
    .max(254)
    .regex(/^([A-Za-z0-9_-]{1,63}\.)*[A-Za-z0-9_-]{1,63}\.?$/),
  /** Default: A. */
  type: z.enum(["A", "AAAA"]).optional(),
});
export type LookupRequest = z.infer<typeof lookupRequestSchema>;

export const lookupSchema = z.object({
  /**
   * The response code. `NOERROR` without addresses means that the name has no record of this type. Two values are not
   * response codes: `no_answer` means that nothing arrived within three seconds, and `no_resolver` that this host runs
   * no resolver.
   */
  status: z.enum(["NOERROR", "NXDOMAIN", "SERVFAIL", "REFUSED", "no_answer", "no_resolver"]),
  /** The addresses as clients at this site use them. */
  addresses: z.array(z.union([z.ipv4(), z.ipv6()])),
  elapsed_ms: z.number().min(0),
});
export type Lookup = z.infer<typeof lookupSchema>;
