import type { Client, Conflict } from "@arctic/client";
import { conflictText, isEnded } from "@arctic/controlplane";
import * as Args from "@oclif/core/args";
import { PolicyCommand } from "../../access/policy-command.ts";
import { dryRunFlags } from "../../access/preview.ts";
import { EXIT, Failure, usageFailure } from "../../host/failure.ts";
import { oneLine } from "../../view/table.ts";

const LOST_REMOVALS = "lost-removals";

export default class ConflictsDismiss extends PolicyCommand {
  static override summary = "Accept the version that was kept, and stop reporting the conflict.";
  static override description =
    "To get the discarded change instead, make that change again. The subject lost-removals opens a restored host that no peer answers, with the access in its backup. Run it as root on that host, first with --dry-run, which lists that access.";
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
    if (wanted === LOST_REMOVALS) {
      if (flags["dry-run"]) {
        const access = await accessOfBackup(client);
        const lines = Object.entries(access).map(([what, names]) => oneLine(`${what}: ${names.join(", ") || "none"}`));
        return this.print(flags, access, () => [...lines, "Nothing was changed."].join("\n"));
      }
      // A restore has no kept version.
      await client.dismissConflict({ subject: LOST_REMOVALS, kept: {} as Conflict["kept"] });
      return this.print(flags, { dismissed: wanted }, () => "Accepted the backup. The restored host is open again.");
    }
    const matching = (await client.allConflicts()).filter(({ subject, name }) =>
      [subject.toLowerCase(), name.toLowerCase()].includes(wanted),
    );
    const [conflict] = matching;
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

/** Lists, by name, everything that gives access at the answering peer. */
async function accessOfBackup(client: Client): Promise<Record<string, string[]>> {
  const namesOf = (items: readonly { readonly name: string }[]): string[] => items.map(({ name }) => name);
  return {
    peers: namesOf((await client.allPeers()).filter((peer) => !isEnded(peer))),
    credentials: (await client.allCredentials()).map(({ name, client_id }) => name ?? client_id),
    devices: namesOf(await client.allDevicesWithEnrolled()),
    people: namesOf(await client.allPeople()),
    rules: namesOf(await client.allRules()),
    services: namesOf(await client.allServices()),
    tickets: (await client.listTickets()).tickets.map(({ id }) => id),
  };
}
