import * as LIMITS from "../../base/limits.ts";
import type { RegistryEntry } from "../../registry/registry.ts";
import type { Link } from "../state/link.ts";
import type { Outbox } from "../state/outbox.ts";

/** Announces records by key and version (Plumtree's IHAVE). The receiver requests the records that it lacks. */
export function sendOffer(outbox: Outbox, { id: link }: Link, held: readonly RegistryEntry[]): void {
  const entries = held.filter(({ isLocal }) => !isLocal);
  for (let from = 0; from < entries.length; from += LIMITS.offerEntries) {
    const page = entries.slice(from, from + LIMITS.offerEntries);
    outbox.send(link, {
      type: "offer",
      entries: page.map(({ record: { kind, owner, id, version } }) => [kind, owner, id, version]),
    });
  }
}
