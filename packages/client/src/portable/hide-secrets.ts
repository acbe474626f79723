/**
 * Matches client secrets (`sec_` and 32 bytes in base64url), shared tickets and JWTs, even if they are truncated. The
 * text may be JSON, so a match must not start at the last character of an escape such as \u001e.
 */
const SECRETS =
  /(?<!\\u[0-9a-f]{3})(?:(?:sec_|arctic-shared1:)[A-Za-z0-9_-]{16,}|eyJ[A-Za-z0-9_-]{8,}\.[A-Za-z0-9_-]{8,}(?:\.[A-Za-z0-9_-]*)?)/g;

/**
 * Replaces everything that looks like a secret. It is the last line of defence for log lines and refusals, which may quote a
 * secret that a caller put in the wrong place.
 */
export function hideSecrets(text: string): string {
  return text.replace(SECRETS, "[hidden]");
}
