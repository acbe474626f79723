/**
 * Reads values as people write them, for flags, files, settings, the API and the dashboard. A reader accepts each spelling
 * that has one meaning and returns the canonical value. It refuses a spelling that has two meanings, and names both.
 * Signed records never pass through here: they have one spelling only.
 *
 * ```ts
 * readNetwork("10.0.0.0/255.0.0.0"); // { ok: true, value: "10.0.0.0/8" }
 * readRate("1.000"); // { ok: false, problem: "can mean 1 or 1000: write one of them" }
 * ```
 */

export { textFromFile, withPlainSpaces } from "./readers/file-text.ts";
export { type MomentContext, type MomentUse, momentReader } from "./readers/moments.ts";
export { hostPortReader, interfaceAddressReader, readHost, readNetwork } from "./readers/networks.ts";
export { integerReader, readRate } from "./readers/numbers.ts";
export { foldedWord, type Reader, type Reading } from "./readers/reader.ts";
export { choiceReader, listReader, readBoolean, readFingerprint, readTime } from "./readers/words.ts";
