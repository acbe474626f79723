/** Shows progress on stderr: one line for each step, with its duration. Stdout is left to the program. */
const terminal = process.stderr.isTTY === true;
const coloured = terminal && !process.env.NO_COLOR;
const paint = (code, text) => (coloured ? `\u001b[${code}m${text}\u001b[0m` : text);

/** Runs `work`, prints one line at its end, and returns its result. A terminal also shows the line while it runs. */
export async function step(message, work, isSuccess = () => true) {
  const startedAt = performance.now();
  const seconds = () => `${((performance.now() - startedAt) / 1000).toFixed(1)} s`;
  const redraw = () => process.stderr.write(`\r\u001b[K… ${message} ${paint(2, seconds())}`);
  const timer = terminal ? setInterval(redraw, 200) : undefined;
  const line = (mark) =>
    process.stderr.write(`${terminal ? "\r\u001b[K" : ""}${mark} ${message} ${paint(2, seconds())}\n`);
  try {
    const result = await work();
    line(isSuccess(result) ? paint(32, "✓") : paint(31, "✗"));
    return result;
  } catch (error) {
    line(paint(31, "✗"));
    throw error;
  } finally {
    clearInterval(timer);
  }
}

export function note(message) {
  process.stderr.write(`${paint(33, "!")} ${message}\n`);
}

/** A failure with a message for the user. Any other error is a bug and is shown with its stack. */
export class Failure extends Error {}

/** Runs a script's main function. If it returns a number, that is the exit code. */
export async function main(work) {
  try {
    const code = await work();
    if (typeof code === "number") process.exitCode = code;
  } catch (error) {
    process.stderr.write(`${error instanceof Failure ? error.message : error.stack}\n`);
    process.exitCode = 1;
  }
}
