/** Writes progress, plans, warnings and errors: everything that is not the requested data. */
export function say(text: string): void {
  process.stderr.write(process.stderr.isTTY ? `${CLEAR_LINE}${text}\n` : `${text}\n`);
}

/** Shows on a terminal what is in progress. The next output replaces it. */
export function showProgress(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`${CLEAR_LINE}  …  ${text}`);
}

const CLEAR_LINE = "\r\u001b[K";
