import * as z from "zod";

/**
 * A problem as reported by its host or its subject. The agent's `problems/catalog.ts` has the severity and the message
 * for each code.
 */
export const faultSchema = z.object({ code: z.string(), facts: z.record(z.string(), z.string()) });
export type Fault = z.infer<typeof faultSchema>;

/** Absent in the replies of agents before 0.4. */
export const faults = z.array(faultSchema).optional();
