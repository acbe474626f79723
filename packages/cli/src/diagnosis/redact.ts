import { hideSecrets } from "@arctic/client";

const HIDDEN = "[hidden]";

/**
 * Masks possible secrets in text that will be shared: keys, tokens, tickets, passwords in URLs, and the values of
 * fields whose names suggest a secret. It errs on the side of hiding too much.
 */
export function redact(text: string): string {
  return hideSecrets(text)
    .replace(/-----BEGIN [A-Z ]*PRIVATE KEY-----[\s\S]*?(-----END [A-Z ]*PRIVATE KEY-----|$)/g, HIDDEN)
    .replace(/\barctic(?:-login)?1:[A-Za-z0-9_.-]+/g, HIDDEN)
    .replace(/\b(bearer|basic)\s+[A-Za-z0-9+/._~=-]{8,}/gi, `$1 ${HIDDEN}`)
    .replace(/(\b[a-z][a-z0-9+.-]*:\/\/)[^\s/@"]+@/gi, `$1${HIDDEN}@`)
    .replace(
      /(pass(?:word|wd|phrase)?|secret(?:_key)?|token|psk|private[_-]?key|preshared[_-]?key|api[_-]?key|credential)(["\\]*\s*[:=]\s*["\\]*)[^\s"\\,;}]+/gi,
      `$1$2${HIDDEN}`,
    );
}
