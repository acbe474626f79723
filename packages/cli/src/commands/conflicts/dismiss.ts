import type { Client, Conflict } from "@arctic/client";
import { conflictText } from "@arctic/controlplane";
import * as Args from "@oclif/core/args";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { oneLine } from "../../view/table.ts";

const LOST_REMOVALS = "lost-removals";

export default class ConflictsDismiss extends PolicyCommand {
  static override summary = "Accept the version that was kept, and stop reporting the conflict.";
  static override description =
    "To get the discarded change instead, make that change again. The subject lost-removals dismisses the warning that follows the restore of a cluster's only peer.";
  static override examples = ["arctic conflicts dismiss rule:web"];
  static override args = {
    subject: Args.string({
      required: true,
      ignoreStdin: true,
      description: "A name, or TYPE:NAME as the list shows it.",
    }),
  };
  static override flags = dryRunFlags;

  async run(): Promise<void> {
    const { args, flags } = await this.parse(ConflictsDismiss);
    const { client } = await this.connect(flags);
    const wanted = args.subject.trim().toLowerCase();
    const matching = (await client.allConflicts()).filter(({ subject, name }) =>
      [subject.toLowerCase(), name.toLowerCase()].includes(wanted),
    );
    const [conflict] = matching;
    if (wanted === LOST_REMOVALS && !(await this.mayChange(client, [], flags))) return;
    if (wanted === LOST_REMOVALS && (await dismissLostRemovals(client)))
      return this.print(flags, { dismissed: wanted }, () => "Dismissed the warning about lost removals.");
    if (conflict === undefined)
      throw new Failure(EXIT.general, "NOT_FOUND", `${args.subject} has no conflict.`, {
        next: "See arctic conflicts list.",
      });
    if (matching.length > 1) {
      const subjects = matching.map(({ subject }) => subject).join(", ");
      throw usageFailure(`several conflicts have the name ${args.subject}.`, `Specify one of ${subjects}.`);
    }
    // A dismissal signs the version in force again, so it has no effects.
    if (!(await this.mayChange(client, [], flags))) return;
    await client.dismissConflict(conflict);
    const { title, kept } = conflictText(conflict);
    this.print(flags, { dismissed: conflict.subject }, () =>
      oneLine(`Dismissed the conflict of ${title}. Kept ${kept}.`),
    );
  }
}

/** Dismisses the warning on each peer that reports it. Returns false if no peer does. */
async function dismissLostRemovals(client: Client): Promise<boolean> {
  const restored = (await client.allPeers()).filter(({ faults }) =>
    faults?.some(
      ({ code, facts }) => code === "removals_lost" || (code === "sign_in_failed" && facts.cause === "restored"),
    ),
  );
  // The warning has no kept version.
  const notice = { subject: LOST_REMOVALS, kept: {} as Conflict["kept"] };
  for (const { id } of restored) await client.viaPeer(id).dismissConflict(notice);
  return restored.length > 0;
}
