/** Reads and writes the data of SVCB and HTTPS records (RFC 9460 section 2.2). Pure. */
import { type Name, readName, words } from "./message.ts";

export interface Binding {
  readonly priority: number;
  /** The root stands for the record's own name. */
  readonly target: Name;
  readonly params: readonly { readonly key: number; readonly value: Buffer }[];
}

/** The parameter that lists the keys which a client must understand. */
const MANDATORY_KEY = 0;
/** `ipv4hint` and `ipv6hint`. */
export const HINT_KEYS: readonly number[] = [4, 6];

/** Returns undefined if the data is malformed. A client then ignores the record. */
export function readBinding(data: Buffer): Binding | undefined {
  try {
    const { name: target, end } = readName(data, 2);
    const params = [];
    let at = end;
    while (at < data.length) {
      const next = at + 4 + data.readUInt16BE(at + 2);
      params.push({ key: data.readUInt16BE(at), value: data.subarray(at + 4, next) });
      at = next;
    }
    return at === data.length ? { priority: data.readUInt16BE(0), target, params } : undefined;
  } catch {
    return undefined;
  }
}

export function writeBinding({ priority, target, params }: Binding): Buffer {
  const parts = params.flatMap(({ key, value }) => [words(key, value.length), value]);
  return Buffer.concat([words(priority), target.wire, ...parts]);
}

/** Also removes the keys from `mandatory`, which must not be empty or name an absent key (section 8). */
export function withoutParams(binding: Binding, keys: readonly number[]): Binding {
  const params = binding.params.flatMap(({ key, value }) => {
    if (key !== MANDATORY_KEY) return keys.includes(key) ? [] : { key, value };
    const listed = Array.from({ length: value.length >> 1 }, (_, at) => value.readUInt16BE(2 * at));
    const kept = listed.filter((one) => !keys.includes(one));
    return kept.length === 0 ? [] : { key, value: words(...kept) };
  });
  return { ...binding, params };
}
