import { ApiError, type ChangeEffects, type Client, type PolicyChange } from "@arctic/client";
import { confirm } from "../host/prompt.ts";
import type { GlobalFlags } from "../oclif/base-command.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { say } from "../view/output.ts";
import { cutsUnnamed, effectLines, effectsOf, warnOfAbsentGateways } from "./preview.ts";

interface PreviewOptions {
  /** A question that the command always asks, and that needs `--yes` without a terminal. */
  readonly question?: string | undefined;
  /** The device that gets a fresh file from this command. */
  readonly reissued?: string | undefined;
}

/** The base of the commands that make one change to the policy. */
export abstract class PolicyCommand extends ClusterCommand {
  /**
   * Says what the changes will do. On a terminal, asks before they cut access that they do not name. Returns false after
   * a dry run. Throws a Failure if the operator declines.
   */
  protected async mayChange(
    client: Client,
    changes: readonly PolicyChange[],
    flags: GlobalFlags & { readonly "dry-run": boolean },
    { question, reissued }: PreviewOptions = {},
  ): Promise<boolean> {
    const found = await this.effectsUnlessRefused(client, changes, flags);
    const effects = found && {
      ...found,
      outdated_files: found.outdated_files.filter(({ device }) => device !== reissued),
    };
    this.saidEffects = effects === undefined ? [] : effectLines(effects);
    for (const line of this.saidEffects) say(line);
    // The commands for devices have a warning of their own.
    if (effects?.closes.length && effects.locked_out.length === 0) await warnOfAbsentGateways(client);
    if (flags["dry-run"]) {
      this.print(flags, effects, () => "Nothing was changed.");
      return false;
    }
    if (question !== undefined) await confirm(question, flags);
    else if (process.stdin.isTTY && effects !== undefined && cutsUnnamed(changes, effects))
      await confirm("Continue?", flags);
    return true;
  }

  /** Outside a dry run, a refusal is left to the change itself, which is refused in the words of its own route. */
  protected effectsUnlessRefused(
    client: Client,
    changes: readonly PolicyChange[],
    flags: { readonly "dry-run": boolean },
  ): Promise<ChangeEffects | undefined> {
    return effectsOf(client, changes).catch((error: unknown) => {
      if (flags["dry-run"] || !(error instanceof ApiError)) throw error;
      return undefined;
    });
  }
}
