import { messageOf } from "@arctic/core/internal/base";
import type { Log } from "../../base/linux/log.ts";
import type { StateDir } from "../../base/linux/state-dir.ts";
import type { NetworkPlan } from "../../plan/contract/plan.ts";
import { EMPTY_PLAN, PLAN_FILE, readPlan } from "./state-files.ts";

/**
 * The agent's last plan. The plan applies even if it cannot be written to disk, and the outdated plan is then erased
 * from the disk.
 */
export class StoredPlan {
  readonly #state: StateDir;
  readonly #log: Log;
  #isOnDisk = true;
  #writtenText: string | undefined;
  /** Undefined if the file was damaged and the agent has not sent a plan since. */
  plan: NetworkPlan | undefined;

  constructor(state: StateDir, log: Log) {
    this.#state = state;
    this.#log = log;
  }

  async open(): Promise<NetworkPlan | undefined> {
    try {
      this.plan = (await readPlan(this.#state)) ?? EMPTY_PLAN;
    } catch (error) {
      this.#log.warn({ reason: messageOf(error) }, "plan_unreadable");
    }
    return this.plan;
  }

  async set(plan: NetworkPlan): Promise<void> {
    this.plan = plan;
    // The agent repeats an unchanged plan every minute.
    const text = JSON.stringify(plan);
    if (this.#isOnDisk && text === this.#writtenText) return;
    try {
      await this.#state.write(PLAN_FILE, plan);
      this.#writtenText = text;
      this.#isOnDisk = true;
    } catch (error) {
      const reason = `${messageOf(error)}: the plan applies, but a restart waits for the agent. Free some space in ${this.#state.path}`;
      if (this.#isOnDisk) this.#log.error({ reason }, "plan_not_stored");
      this.#isOnDisk = false;
      // Erase the previous plan, because it may carry traffic that the new plan refuses.
      await this.#state.empty(PLAN_FILE).catch(() => {});
    }
  }

  /** Writes the plan again if the last write failed. */
  async retry(): Promise<void> {
    if (!this.#isOnDisk && this.plan !== undefined) await this.set(this.plan);
  }
}
