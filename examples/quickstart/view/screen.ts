/**
 * Prints progress, one line for each step with its duration. Uses colours only on a terminal, and not with NO_COLOR.
 */
export class Screen {
  readonly #out: NodeJS.WriteStream;
  readonly #coloured: boolean;
  /** The number of lines that the next progress update overwrites. */
  #progressLines = 0;
  #printedAt = Number.NEGATIVE_INFINITY;

  constructor(out: NodeJS.WriteStream) {
    this.#out = out;
    this.#coloured = out.isTTY === true && !process.env.NO_COLOR;
    // If the terminal was closed, the quickstart must still clean up.
    out.on("error", () => {});
  }

  /** Runs `work`, then prints ✓ or ✗, `message` and the text that `work` returned. Rethrows the error of `work`. */
  async step(message: string, work: () => Promise<string | undefined>): Promise<void> {
    const startedAt = performance.now();
    const took = () => this.#paint("2", ` ${((performance.now() - startedAt) / 1000).toFixed(1)} s`);
    try {
      const detail = await work();
      this.line(`${this.#paint("32", "✓")} ${message}${detail === undefined ? "" : `: ${detail}`}${took()}`);
    } catch (error) {
      this.line(`${this.#paint("31", "✗")} ${message}${took()}`);
      throw error;
    }
  }

  /**
   * Prints progress. On a terminal, it overwrites the previous progress. Elsewhere, it prints at most every 5 seconds.
   */
  progress(lines: readonly string[]): void {
    const now = performance.now();
    if (this.#out.isTTY !== true && now - this.#printedAt < 5_000) return;
    const isNext = this.#out.isTTY === true && this.#progressLines === lines.length;
    if (isNext) this.#out.write(`\u001b[${lines.length}A`);
    this.#out.write(lines.map((line) => `${line}${this.#out.isTTY === true ? "\u001b[K" : ""}\n`).join(""));
    this.#progressLines = lines.length;
    this.#printedAt = now;
  }

  heading(message: string): void {
    this.line(`\n${this.#paint("1", message)}`);
  }

  line(message = ""): void {
    this.#progressLines = 0;
    this.#out.write(`${message}\n`);
  }

  mark(ok: boolean): string {
    return ok ? this.#paint("32", "✓") : this.#paint("31", "✗");
  }

  #paint(code: string, message: string): string {
    return this.#coloured ? `\u001b[${code}m${message}\u001b[0m` : message;
  }
}
