import * as z from "zod";

/** The state of a service at one end. `unknown`: nothing was observed. */
export const serviceStateSchema = z.enum(["active", "degraded", "inactive", "unknown"]);
