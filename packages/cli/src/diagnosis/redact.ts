import { hideSecrets } from "@arctic/agent/client";

const HIDDEN = "[hidden]";

/**
 * Replaces what may be a secret in a text that people pass on: keys, tokens, tickets, passwords in addresses, and the values
 * of fields that are named like a secret. It hides too much rather than too little.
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
