import { clock } from "./clock.ts";

/** A long loop lets the event loop run after this time. */
const SLICE_MS = 15;

export async function inSlices<T>(items: Iterable<T>, perform: (item: T) => unknown): Promise<void> {
  let endsAt = clock.elapsedMs() + SLICE_MS;
  for (const item of items) {
    perform(item);
    if (clock.elapsedMs() < endsAt) continue;
    await new Promise<void>((resolve) => clock.afterTurn(resolve));
    endsAt = clock.elapsedMs() + SLICE_MS;
  }
}
