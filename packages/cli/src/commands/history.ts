import type { Change, Conflict } from "@arctic/client";
import { entriesOf, type HistoryEntry, lineagesOf } from "@arctic/controlplane";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { conflictLines } from "../access/conflicts.ts";
import { unlessForbidden } from "../access/observe.ts";
import { sinceFlag } from "../flags/time-flag.ts";
import { readHistoryWithEnrolments } from "../history/configuration.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { integerFlag } from "../oclif/read-flags.ts";
import { withName } from "../session/pick.ts";
import { timeText } from "../view/format.ts";
import { table } from "../view/table.ts";

export default class History extends ClusterCommand {
  static override summary = "Show who changed what, and when.";
  static override description =
    "Lists the changes of peers, networks, rules, services, credentials and the license, newest first. The steps of one command are one entry. Every peer keeps the " +
    "latest 16 MiB of changes since it joined. An open conflict shows both the kept and the discarded version. --json also has the settings before and after each change.";
  static override examples = [
    "arctic history",
    "arctic history web --limit 5",
    "arctic history --since yesterday",
    "arctic history --by bob --since 2026-03-01",
  ];
  static override args = {
    name: Args.string({
      ignoreStdin: true,
      description: "Show only the changes to the object that has or had this name or id, or to this group's members.",
    }),
  };
  static override flags = {
    limit: integerFlag({ min: 1, helpValue: "COUNT", summary: "Show at most this many entries. Default: 20." }),
    by: Flags.string({
      helpValue: "CREDENTIAL",
      summary: "Show only the changes made by the credential with this name or id.",
    }),
    since: sinceFlag({
      helpValue: "TIME",
      summary: "Show only the changes from this time on, such as 24h, yesterday or 2026-03-01.",
    }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(History);
    const { limit = 20 } = flags;
    const from = Date.parse(flags.since ?? "1970-01-01T00:00:00Z");
    const matches = (text: string | undefined, id: string | undefined, name: string) =>
      text === undefined || text === id || withName([{ name }], text).length > 0;
    const isAboutName = ({ subject_id, name, before, after = before }: Change) =>
      matches(args.name, subject_id, name) ||
      (after?.person_id !== undefined && matches(args.name, String(after.person_id), String(after.person ?? name)));
    const isInGroup = (settings: Change["before"]) => [settings?.groups].flat().includes(args.name?.toLowerCase());
    const isWanted = (change: Change) => Date.parse(change.at) >= from && matches(flags.by, change.by, change.by_name);
    const { client } = await this.connect(flags);
    const wantedIn = (read: readonly Change[]) => {
      const ofObject = new Set(lineagesOf(read).flatMap((lineage) => (lineage.some(isAboutName) ? lineage : [])));
      const isAbout = (change: Change) => ofObject.has(change) || isInGroup(change.before) !== isInGroup(change.after);
      return entriesOf(read).flatMap((entry) => {
        const steps = entry.steps.filter((change) => isWanted(change) && isAbout(change));
        return steps.length === 0 ? [] : { ...entry, steps };
      });
    };
    const {
      changes: all,
      since,
      gaps = [],
    } = await readHistoryWithEnrolments(client, (read) => wantedIn(read).length > limit);
    const wanted = wantedIn(all);
    const entries = wanted.slice(0, limit);
    const changes = entries.flatMap(({ steps }) => steps);
    const more = wanted.length > limit ? "\nThere are older changes: raise --limit." : "";
    const isWantedConflict = ({ name, kept, discarded }: Conflict) =>
      matches(args.name, undefined, name) &&
      [kept, ...discarded].some(({ changed_at, changed_by }) => {
        const author = all.find(({ by }) => by === changed_by)?.by_name ?? changed_by;
        return Date.parse(changed_at) >= from && matches(flags.by, changed_by, author);
      });
    const conflicts = ((await unlessForbidden(client.allConflicts())) ?? []).filter(isWantedConflict);
    this.print(flags, { changes, since, gaps, conflicts }, () => {
      const listed =
        changes.length === 0
          ? `The answering peer has seen no such change since ${since}.`
          : entriesTable(entries) + more;
      const open = conflicts.flatMap((conflict) => conflictLines(conflict));
      return open.length === 0 ? listed : [listed, "", "Open conflicts:", ...open].join("\n");
    });
  }
}

function entriesTable(entries: readonly HistoryEntry[]): string {
  const rows = entries.flatMap((entry) => {
    const steps = entry.steps.filter(({ id }) => id !== entry.id).toReversed();
    return [entry, ...steps.map(({ summary }) => ({ id: "", at: "", by_name: "", summary: `  ${summary}` }))];
  });
  return table(
    [
      { head: "change", cell: ({ id }) => id },
      { head: "time", cell: ({ at }) => timeText(at) },
      { head: "by", cell: ({ by_name }) => by_name },
      { head: "what", cell: ({ summary }) => summary },
    ],
    rows,
  );
}
