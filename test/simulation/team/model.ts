/**
 * A model of what a team may show after a history of writes. It is based only on the README's guarantees, and knows
 * nothing about records.
 */

export interface Value {
  /** Unique to each write. */
  readonly text: string;
  /** The first version of the application does not know this field. */
  readonly extra?: string | undefined;
}

export interface Write {
  /** The collection and the id. */
  readonly item: string;
  /** Undefined for a deletion. */
  readonly value: Value | undefined;
  readonly device: string;
  readonly isClockRight: boolean;
  /** The writes that the author had made or seen, and transitively the writes that their authors had seen. */
  readonly seen: ReadonlySet<Write>;
  /**
   * False if the write was not acknowledged, or if the only disk that held it was replaced or removed. Such a write
   * may still take effect.
   */
  mustSurvive: boolean;
}

export class Model {
  /** In chronological order, regardless of the devices' clocks. */
  readonly #writes: Write[] = [];

  add(write: Omit<Write, "seen" | "mustSurvive">, known: readonly Write[]): Write {
    const seen = new Set(known.filter(({ item }) => item === write.item).flatMap((one) => [one, ...one.seen]));
    const added = { ...write, seen, mustSurvive: false };
    this.#writes.push(added);
    return added;
  }

  writeOf(shown: Value | undefined): Write | undefined {
    return shown && this.#writes.find(({ value }) => value?.text === shown.text);
  }

  /**
   * Returns the reason why an item must not end with this value, or `undefined` if the value is acceptable.
   * @param removed the removed devices, whose writes disappear if the item `expires`
   */
  complaintOf(
    item: string,
    shown: Value | undefined,
    expires: boolean,
    removed: ReadonlySet<string>,
  ): string | undefined {
    const writes = this.#writes.filter((write) => write.item === item);
    const mayVanish = expires && writes.some(({ device }) => removed.has(device));
    const areClocksRight = writes.every(({ isClockRight }) => isClockRight);
    const isByTime = areClocksRight && !mayVanish;
    const beaterOf = (write: Write) =>
      writes.find(
        (other, at) => other.mustSurvive && (other.seen.has(write) || (isByTime && at > writes.indexOf(write))),
      );
    if (shown === undefined) {
      const isDeleted = writes.some((write) => write.value === undefined && beaterOf(write) === undefined);
      const lost = writes.findLast(({ mustSurvive }) => mustSurvive);
      if (isDeleted || mayVanish || lost === undefined) return undefined;
      return `lost: ${item} lacks ${nameOf(lost)}`;
    }
    const write = this.writeOf(shown);
    if (write === undefined) return `invented: nobody wrote ${shown.text} in ${item}`;
    const beater = beaterOf(write);
    if (beater !== undefined) {
      const fault = beater.seen.has(write) ? "revived" : "earlier change wins";
      return `${fault}: ${item} is ${shown.text} in spite of ${nameOf(beater)}`;
    }
    // A write that has left the field as it was keeps any value that no edit of the field had replaced.
    const edits = [...write.seen].filter(isEditOfExtra);
    const sources = isEditOfExtra(write)
      ? [write]
      : writes.filter((other) => !edits.some(({ seen }) => seen.has(other)));
    return sources.some(({ value }) => value && value.extra === shown.extra)
      ? undefined
      : `field erased: ${item} has the extra ${shown.extra}`;
  }
}

function isEditOfExtra({ value }: Write): boolean {
  return value !== undefined && value.extra?.trimEnd() === value.text;
}

function nameOf({ value, device }: Write): string {
  return value?.text ?? `a deletion by ${device}`;
}
