import type { Screen } from "./screen.ts";
import { table } from "./table.ts";

/**
 * The counter that must account for a check: bytes toward the client for Pegasus, packets in each direction for
 * Tempest.
 */
export type Claim = { service: string; engine: "pegasus" | "tempest"; amount: number };

export type Check = {
  name: string;
  ok: boolean;
  claim?: Claim;
  /** The engine that carried the traffic. Set if the counters at both ends confirm the claim. */
  carried_by?: string;
  amount?: string;
  rate?: string;
  /** The evidence, or the error. */
  detail: string;
  /** Logs that may explain a failure, by name. */
  logs?: string[];
};

export type Result = {
  run_id: string;
  ok: boolean;
  mode: "traffic" | "control-plane";
  /** The reasons why the run carried no traffic. */
  missing: string[];
  checks: Check[];
};

/** Runs checks, prints their results and collects them. */
export class Checks {
  readonly all: Check[] = [];
  readonly #screen: Screen;
  readonly #signal: AbortSignal;

  /** After `signal` aborts, `make` and `need` throw its reason and record nothing. */
  constructor(screen: Screen, signal: AbortSignal) {
    this.#screen = screen;
    this.#signal = signal;
  }

  get ok(): boolean {
    return this.all.length > 0 && this.all.every(({ ok }) => ok);
  }

  /** Runs one check. If `work` throws, records a failed check and returns, so that the next check can run. */
  async make(name: string, logs: string[], work: () => Promise<Omit<Check, "name" | "ok">>): Promise<void> {
    this.#signal.throwIfAborted();
    try {
      await this.#screen.step(name, async () => {
        const made = await work();
        this.all.push({ name, ok: true, ...made });
        return made.detail === "" ? undefined : made.detail;
      });
    } catch (error) {
      this.#signal.throwIfAborted();
      const detail = (error as Error).message;
      this.all.push({ name, ok: false, detail, logs });
      this.#screen.line(indented(detail));
    }
  }

  /** Runs a check that all later checks depend on. Throws `Stopped` if it fails. */
  async need(name: string, logs: string[], work: () => Promise<string | undefined>): Promise<void> {
    await this.make(name, logs, async () => ({ detail: (await work()) ?? "" }));
    if (this.all.at(-1)?.ok !== true) throw new Stopped();
  }

  table(): string {
    const rows = this.all
      .filter(({ amount, ok }) => amount !== undefined || !ok)
      .map(({ name, carried_by, amount, rate, ok, detail }) => [
        name,
        carried_by ?? "unconfirmed",
        amount ?? "-",
        rate ?? "-",
        `${ok ? "✓" : "✗"} ${detail.split("\n")[0]}`,
      ]);
    return table([["what", "carried by", "amount", "rate", "check"], ...rows]);
  }
}

/** Thrown after a required check has failed. `Checks.all` contains that check. */
export class Stopped extends Error {}

function indented(text: string): string {
  return text
    .split("\n")
    .map((line) => `    ${line}`)
    .join("\n");
}
