import * as z from "zod";

const remedySchema = z.object({
  /** When or why to run the command. Consecutive commands with the same purpose belong together. */
  purpose: z.string(),
  /** The machine on which it runs. Absent for a command that an operator can run on any host. */
  host: z.string().optional(),
  argv: z.array(z.string()).readonly(),
});

/** The parts of a `text` that names commands. */
export const adviceFields = {
  /** The text without its commands. */
  summary: z.string().optional(),
  remedies: z.array(remedySchema).readonly().optional(),
};
