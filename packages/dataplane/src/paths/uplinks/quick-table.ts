import type { Log } from "../../base/linux/log.ts";
import type { NftGeneration } from "../../base/linux/netlink/nft-generation.ts";
import type { Runner } from "../../base/linux/runner.ts";
import { allowedRules, type Privileges } from "../../plan/gateway/allowed-rules.ts";
import { type Hook, hookText } from "../../plan/nftables/nft-objects.ts";

export interface QuickTableAccess {
  readonly runner: Runner;
  readonly generation: NftGeneration;
  readonly log: Log;
  readonly host: Privileges;
}

/** Removes a table of the family `inet`, even if a killed data plane left it. */
export async function removeTable({ runner, generation, log }: QuickTableAccess, name: string): Promise<void> {
  if (generation.hasTable(name) !== true) return;
  const { code, stderr } = await runner.run(["nft", `delete table inet ${name}`]);
  if (code !== 0) log.error({ table: name, reason: stderr.trim() }, "table_not_removed");
}

/** An nftables table with one chain, for rules that follow measurements and must not wait for the reconciler. */
export class QuickTable {
  readonly #access: QuickTableAccess;
  readonly #name: string;
  readonly #hook: Hook;
  #wanted = "";
  #written = "";
  #generation: number | undefined;
  #writing: Promise<void> = Promise.resolve();

  constructor(access: QuickTableAccess, name: string, hook: Hook) {
    this.#access = access;
    this.#name = name;
    this.#hook = hook;
  }

  /**
   * Sets the rules that the kernel allows. Calls `written` when the kernel has them, unless they are unchanged. If
   * several changes are waiting, only the last is written.
   */
  set(rules: readonly string[], written = (): void => {}): void {
    const table = `inet ${this.#name}`;
    const chain = `inet ${this.#name} sent`;
    const additions = allowedRules(rules, this.#access.host).map((rule) => `add rule ${chain} ${rule}`);
    const text = [
      `add table ${table}`,
      `flush table ${table}`,
      `add chain ${chain} { ${hookText(this.#hook)}; }`,
      ...additions,
    ];
    if (this.#wanted === text.join("\n")) return;
    this.#wanted = text.join("\n");
    this.#writing = this.#writing.then(() => this.#write()).then(written);
  }

  /** Writes the table again if another program has removed it. Fast. */
  repair(): void {
    const { generation } = this.#access;
    const before = this.#generation;
    this.#generation = generation.read();
    if (this.#generation === before || this.#written === "" || generation.hasTable(this.#name) !== false) return;
    this.#written = "";
    this.#writing = this.#writing.then(() => this.#write());
  }

  remove(): Promise<void> {
    this.#wanted = "";
    this.#writing = this.#writing.then(() => {
      this.#written = "";
      return removeTable(this.#access, this.#name);
    });
    return this.#writing;
  }

  async #write(): Promise<void> {
    const text = this.#wanted;
    if (text === this.#written || text === "") return;
    const { code, stderr } = await this.#access.runner.run(["nft", "-f", "-"], text);
    this.#written = text;
    if (code !== 0) this.#access.log.error({ table: this.#name, reason: stderr.trim() }, "table_not_written");
  }
}
