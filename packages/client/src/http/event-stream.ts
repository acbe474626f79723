import { createEventReader } from "../portable/event-reader.ts";
import { type ClusterEvent, eventSchema } from "../schema/event.ts";

/** Reads the agent's events. It skips events of unknown types. */
export async function* eventsIn(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<ClusterEvent, void, undefined> {
  const read = createEventReader();
  for await (const chunk of chunks) yield* read(chunk).flatMap((data) => eventOf(data) ?? []);
}

function eventOf(data: string): ClusterEvent | undefined {
  try {
    const parsed = eventSchema.safeParse(JSON.parse(data));
    return parsed.success ? parsed.data : undefined;
  } catch {
    return undefined;
  }
}
