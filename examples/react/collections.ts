import * as z from "zod";

export const collections = { tasks: z.object({ title: z.string(), isDone: z.boolean() }) };
