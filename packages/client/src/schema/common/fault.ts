import * as z from "zod";

/** A problem as its host or its subject reports it. `problems/catalog.ts` has the severity and the words for each code. */
export const faultSchema = z.object({ code: z.string(), facts: z.record(z.string(), z.string()) });
export type Fault = z.infer<typeof faultSchema>;

/** Absent in the replies of agents before 0.4. */
export const faults = z.array(faultSchema).optional();
