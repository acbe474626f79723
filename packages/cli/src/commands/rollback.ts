import type { Change, Client } from "@arctic/agent/client";
import { changesSince, entriesOf, type HistoryEntry, rollbackPlan, stepText } from "@arctic/agent/client/portable";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { timeFrom } from "../flags/time-flag.ts";
import { readConfiguration, readHistory } from "../history/configuration.ts";
import { carryOut } from "../history/steps.ts";
import { EXIT, Failure, usageFailure } from "../host/failure.ts";
import { confirm } from "../host/prompt.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { countText } from "../view/format.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

export default class Rollback extends ClusterCommand {
  static override summary = "Restore an earlier configuration.";
  static override description =
    "Undoes the latest command with all its steps, or the given one and all later ones. It shows the difference and asks first. The rollback " +
    "is a new change, so you can undo it too. It restores networks, rules, services and the settings of peers. It never " +
    "adds or revokes a peer or a client, and never undoes a revocation. Exits with 6 if a step needs a peer that is down.";
  static override examples = [
    "arctic rollback",
    "arctic rollback 3f9a1c07 --dry-run",
    "arctic rollback --to 2026-03-01T08:00:00Z --yes",
  ];
  static override args = {
    change: Args.string({ ignoreStdin: true, description: "The oldest change to undo, from arctic history." }),
  };
  static override flags = {
    to: Flags.string({ helpValue: "TIME", summary: "Undo all changes after this time." }),
    "dry-run": Flags.boolean({ summary: "Show the difference and change nothing." }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(Rollback);
    const to = timeFrom(flags, "to");
    if (to !== undefined && args.change !== undefined) throw usageFailure("give either a change or --to, not both.");
    const { client } = await this.connect(flags);
    // In this order, a change between the two reads makes its step fail.
    const present = await readConfiguration(client);
    const changes = await (to === undefined ? changesFrom(client, args.change) : changesAfter(client, to));
    const { steps, notes } = rollbackPlan(changes, present);
    const texts = steps.map((step) => stepText(step, present.peers));
    const entries = entriesOf(changes);
    const oldest = entries.at(-1);
    const lines = [
      ...(oldest === undefined ? [] : [headline(oldest, entries.length)]),
      ...texts.map((text, index) => `${String(index + 1).padStart(3)}. ${text}`),
      ...notes.map((note) => `  !  ${note}`),
      ...(steps.length === 0 ? ["Nothing to do."] : []),
    ].map(oneLine);
    const plan = { undoes: changes.map(({ id }) => id), steps: texts, notes };
    if (flags["dry-run"] || steps.length === 0) {
      if (!flags["dry-run"] && notes.length > 0) process.exitCode = EXIT.general;
      return this.print(flags, { ...plan, done: [], skipped: [] }, () => lines.join("\n"));
    }
    say(lines.join("\n"));
    await confirm("Roll back?", flags);
    const outcome = await carryOut(client, steps, present.peers, `arctic rollback ${oldest?.id}`);
    this.print(flags, { ...plan, ...outcome }, () => `Done: ${countText(outcome.done.length, "step")}.`);
  }
}

function headline({ id, at, by_name }: HistoryEntry, count: number): string {
  const later = count === 1 ? "" : `, and ${countText(count - 1, "later change")}`;
  return `To undo the change ${id} by ${by_name} at ${at.replace(/\.\d+Z$/, "Z")}${later}:`;
}

/** The given change and all later ones, or else the latest one. */
async function changesFrom(client: Client, text: string | undefined): Promise<Change[]> {
  const wanted = text?.trim().toLowerCase();
  const isMeant = ({ id, steps }: HistoryEntry) =>
    wanted === undefined || [id, ...steps.map((step) => step.id)].includes(wanted);
  // The steps of a command may go on in the next page.
  const { changes, since } = await readHistory(client, (read) => entriesOf(read).slice(0, -1).some(isMeant));
  const entry = entriesOf(changes).find(isMeant);
  if (entry !== undefined) return changesSince(changes, entry);
  const what = text === undefined ? "no change" : `no change "${text}"`;
  throw new Failure(EXIT.general, "NOT_FOUND", `the answering peer has seen ${what} since ${since}.`, {
    next: "arctic history lists the changes. A peer that joined earlier may know more: ask it with --peer.",
  });
}

async function changesAfter(client: Client, time: string): Promise<Change[]> {
  const isLater = ({ at }: Change) => Date.parse(at) > Date.parse(time);
  const { changes, since } = await readHistory(client, (read) => !read.every(isLater));
  const oldest = entriesOf(changes).findLast(({ steps }) => steps.some(isLater));
  if (Date.parse(time) >= Date.parse(since)) return oldest === undefined ? [] : changesSince(changes, oldest);
  throw new Failure(EXIT.general, "NOT_FOUND", `the answering peer's history only begins at ${since}.`, {
    next: "Choose a later time, or ask a peer that joined earlier with --peer.",
  });
}
