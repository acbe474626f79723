/** The number that a service holds, which its writer counts up. */
export type Value = number | "absent";

interface Entry {
  /** The last acknowledged value. */
  value: Value;
  /** The value that a write without an answer may have set. */
  perhaps: Value | undefined;
  /** Whether its creation was acknowledged. */
  wasMade: boolean;
}

export interface Complaint {
  readonly kind: "lost" | "resurrected" | "unknown" | "wrong";
  readonly where: string;
  readonly name: string;
  readonly expected: string;
  readonly found: Value;
}

/**
 * Compares the outcomes that clients got for their writes with what agents answer later. Each service has a unique name and
 * at most one write in progress. After a write with an unknown outcome it gets no other, so that a late effect is not
 * mistaken for a lost write.
 */
export class History {
  readonly #entryByName = new Map<string, Entry>();
  acknowledged = 0;
  refused = 0;
  unanswered = 0;

  /** Call this before a write is sent. */
  begun(name: string, value: Value): void {
    const entry = this.#entryByName.get(name) ?? { value: "absent", perhaps: undefined, wasMade: false };
    if (entry.perhaps !== undefined) throw new Error(`${name} is written while the outcome of a write is open`);
    entry.perhaps = value;
    this.#entryByName.set(name, entry);
  }

  acknowledge(name: string): void {
    const entry = this.#entry(name);
    if (entry.perhaps === undefined) throw new Error(`${name}: nothing was begun`);
    entry.value = entry.perhaps;
    entry.perhaps = undefined;
    entry.wasMade ||= entry.value !== "absent";
    this.acknowledged += 1;
  }

  /** Call this if the agent says that nothing has changed. */
  refuse(name: string): void {
    this.#entry(name).perhaps = undefined;
    this.refused += 1;
  }

  /** Call this if the outcome is unknown. The service is not written again. */
  leaveOpen(): void {
    this.unanswered += 1;
  }

  isOpen(name: string): boolean {
    return this.#entryByName.get(name)?.perhaps !== undefined;
  }

  /** Returns each difference between an agent's services and the acknowledged writes. */
  check(where: string, found: ReadonlyMap<string, number>): Complaint[] {
    const complaints: Complaint[] = [];
    for (const [name, { value, perhaps, wasMade }] of this.#entryByName) {
      const is = found.get(name) ?? "absent";
      if (is === value || is === perhaps) continue;
      const expected = perhaps === undefined ? String(value) : `${value} or ${perhaps}`;
      const kind = value === "absent" && wasMade ? "resurrected" : isOlder(is, value) ? "lost" : "wrong";
      complaints.push({ kind, where, name, expected, found: is });
    }
    for (const [name, value] of found)
      if (!this.#entryByName.has(name))
        complaints.push({ kind: "unknown", where, name, expected: "absent", found: value });
    return complaints;
  }

  #entry(name: string): Entry {
    const entry = this.#entryByName.get(name);
    if (entry === undefined) throw new Error(`${name} was never begun`);
    return entry;
  }
}

function isOlder(found: Value, acknowledged: Value): boolean {
  return found === "absent" || (acknowledged !== "absent" && found < acknowledged);
}
