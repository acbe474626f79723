import * as z from "zod";

export type { Fault } from "@arctic/core/faults";

/** A problem as reported by its host or its subject. `@arctic/core/faults` has the facts and the sentence of each code. */
export const faultSchema = z.object({ code: z.string(), facts: z.record(z.string(), z.string()) });

export const faults = z.array(faultSchema);
