/** The events that a webhook receives. The agent stores them in the same form until they are delivered. */
import * as z from "zod";

export const problemSchema = z.object({
  /** Stays the same while the problem's wording and figures change. */
  id: z.string(),
  code: z.string(),
  severity: z.string(),
  subject: z.object({ type: z.string(), id: z.string(), name: z.string() }),
  facts: z.record(z.string(), z.string()),
  text: z.string(),
  /** Together with `id`, this identifies one occurrence of the problem. */
  started_at: z.string(),
});
export type DatedProblem = z.infer<typeof problemSchema>;

export const eventSchema = problemSchema.extend({
  /** `changed`: the problem goes on under another code, for example because a degraded service is now inactive. */
  status: z.enum(["started", "changed", "ended"]),
  ended_at: z.string().optional(),
});
export type ProblemEvent = z.infer<typeof eventSchema>;
