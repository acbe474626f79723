/** A reporter for vitest that shows how far a run has come. Vitest's `minimal` reporter shows the failures. */

/** A log gets a line when a file ends, at most this often. A terminal redraws one line instead. */
const LOG_EVERY_MS = 30_000;
const ERASE_LINE = "\r\u001b[K";

export default class ProgressReporter {
  #isTerminal = process.stdout.isTTY === true;
  #startedAt = performance.now();
  #files = { done: 0, all: 0 };
  #tests = { passed: 0, failed: 0 };
  #loggedAt = performance.now();

  onTestRunStart(specifications) {
    this.#files.all = specifications.length;
  }

  onTestCaseResult(test) {
    const { state } = test.result();
    if (state in this.#tests) this.#tests[state] += 1;
    if (this.#isTerminal) this.#draw(state === "failed");
  }

  onTestModuleEnd(file) {
    this.#files.done += 1;
    if (this.#isTerminal) {
      this.#draw(!file.ok());
      return;
    }
    if (performance.now() - this.#loggedAt < LOG_EVERY_MS) return;
    this.#loggedAt = performance.now();
    process.stdout.write(`${this.#text()}\n`);
  }

  onTestRunEnd() {
    if (this.#isTerminal) process.stdout.write(ERASE_LINE);
  }

  /** After a failure the line stays empty, because the `minimal` reporter prints next. */
  #draw(hasFailed) {
    process.stdout.write(hasFailed ? ERASE_LINE : `${ERASE_LINE}${this.#text()}`);
  }

  #text() {
    const { done, all } = this.#files;
    const { passed, failed } = this.#tests;
    const seconds = Math.round((performance.now() - this.#startedAt) / 1000);
    return `… ${done} of ${all} files after ${seconds} s; tests: ${passed} passed, ${failed} failed`;
  }
}
