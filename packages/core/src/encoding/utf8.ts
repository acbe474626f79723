/// <reference lib="es2024.string" />

// Every JavaScript runtime has both classes. They are declared here because core compiles without ambient types.
declare const TextEncoder: new () => { encode(text: string): Uint8Array };
declare const TextDecoder: new (
  label: "utf-8",
  options: { fatal: true; ignoreBOM: true },
) => { decode(bytes: Uint8Array): string };

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** UTF-8 of a well-formed text. Throws a TypeError on a lone surrogate, which has no UTF-8 form. */
export function utf8FromText(text: string): Uint8Array {
  if (!text.isWellFormed()) throw new TypeError("a lone surrogate has no UTF-8 form");
  return encoder.encode(text);
}

/** The text, or `undefined` if the bytes are not strict UTF-8 (RFC 3629). A byte order mark is kept as a character. */
export function textFromUtf8(bytes: Uint8Array): string | undefined {
  try {
    return decoder.decode(bytes);
  } catch {
    return undefined;
  }
}

/** The length of a text in UTF-8, in bytes. */
export function utf8Length(text: string): number {
  return encoder.encode(text).length;
}
