import type { Change, Client, History, Peer } from "@arctic/client";
import { ApiError } from "@arctic/client";
import { countText } from "@arctic/client/portable";
import {
  adviceFor,
  changesOf,
  changesSince,
  detailsOf,
  entriesOf,
  findGap,
  gapAt,
  type HistoryEntry,
  othersChanges,
  plannedServices,
  type RollbackPoint,
  rollbackPlan,
  undoneFrom,
  unnamed,
  withGrantMark,
} from "@arctic/controlplane";
import * as Args from "@oclif/core/args";
import * as Flags from "@oclif/core/flags";
import { effectLines, effectsOf, planEffectLines } from "../access/preview.ts";
import { warn } from "../devices/warnings.ts";
import { instantFlag } from "../flags/time-flag.ts";
import { historyReader, readConfiguration, readHistory } from "../history/configuration.ts";
import { carryOut } from "../history/steps.ts";
import { authorOf, confirmUndoing, undoFlags, undoneLines } from "../history/undo.ts";
import { EXIT, Failure, usageFailure } from "../host/failure.ts";
import { confirm } from "../host/prompt.ts";
import { ClusterCommand } from "../oclif/cluster-command.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

export default class Rollback extends ClusterCommand {
  static override summary = "Restore an earlier configuration.";
  static override description =
    "Undoes the latest command with all its steps, or the given one and all later ones. It shows the difference and asks first. With --yes, another operator's " +
    "change needs its id, as the argument or in --undo. The rollback " +
    "is a new change, so you can undo it too. It restores networks, devices, names, rules, the sign-in, services and the settings of peers. It never " +
    "adds or revokes a peer or a credential, and never undoes their revocation. It never ends a suspension or a block. A revoked device key stays locked out, unless you undo " +
    "exactly the deletion of that device. It marks the steps that grant access, and refuses if this peer's history has a gap. Exits with 6 if a step needs a peer that is down.";
  static override examples = [
    "arctic rollback",
    "arctic rollback 3f9a1c07 --dry-run",
    "arctic rollback --to 2026-03-01T08:00:00Z --yes",
  ];
  static override args = {
    change: Args.string({ ignoreStdin: true, description: "The oldest change to undo, from arctic history." }),
  };
  static override flags = {
    to: instantFlag({
      helpValue: "TIME",
      summary: "Undo all changes after this time, such as 2h or 'yesterday 18:00'.",
    }),
    "dry-run": Flags.boolean({ summary: "Show the difference and change nothing." }),
    ...undoFlags,
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(Rollback);
    const { to } = flags;
    if (to !== undefined && args.change !== undefined) throw usageFailure("give either a change or --to, not both.");
    const { client, auth } = await this.connect(flags);
    // Read the configuration before the history. If something changes between the two reads, the step that undoes the
    // change then fails.
    const present = await readConfiguration(client);
    const { peers } = present;
    const undone = await (to === undefined ? changesFrom(client, peers, args.change) : changesAfter(client, peers, to));
    await requireNoGap(client, peers, undone);
    const { changes, target } = undone;
    const revokedKeys = await client.allRevokedKeys();
    const { steps, notes, warnings } = rollbackPlan(changes, present, { revokedKeys, target });
    const details = detailsOf(steps, present);
    const effects = await effectsOf(client, changesOf(steps), plannedServices(steps)).catch((error: unknown) => {
      if (!(error instanceof ApiError)) throw error;
      warn([`the agent would refuse this rollback: ${error.message}`]);
      return undefined;
    });
    this.saidEffects = effects === undefined ? [] : effectLines(effects);
    const entries = entriesOf(changes);
    const oldest = entries.at(-1);
    const others = unnamed(othersChanges(changes, steps, authorOf(auth)).map(undoneFrom), undone.named);
    const lines = [
      ...(oldest === undefined ? [] : [headline(oldest, entries.length)]),
      ...details.map(
        ({ text, grants_access }, index) => `${String(index + 1).padStart(3)}. ${withGrantMark(text, grants_access)}`,
      ),
      ...(effects === undefined ? [] : planEffectLines(effects)),
      ...undoneLines(others).map((line) => `  !  ${line}`),
      ...notes.map((note) => `  !  ${note}`),
      ...warnings.map((warning) => `Warning: ${warning}`),
      ...(steps.length === 0 ? ["Nothing to do."] : []),
    ].map(oneLine);
    const plan = {
      undoes: changes.map(({ id }) => id),
      steps: details.map(({ text }) => text),
      step_details: details,
      effects,
      notes,
      warnings,
    };
    if (flags["dry-run"] || steps.length === 0) {
      if (!flags["dry-run"] && notes.length > 0) process.exitCode = EXIT.general;
      return this.print(flags, { ...plan, done: [], skipped: [] }, () => lines.join("\n"));
    }
    say(lines.join("\n"));
    const named = await confirmUndoing(others, flags, "Undo your own change by hand");
    await confirm("Roll back?", flags);
    await this.watchDeviceFiles(client);
    const again = `arctic rollback ${target ?? `--to ${to}`}${named.length > 0 ? ` --undo ${named.join(",")}` : ""}`;
    const outcome = await carryOut(client, steps, peers, again, [...named, ...entries.map(({ id }) => id)]);
    this.print(flags, { ...plan, ...outcome }, () => `Done: ${countText(outcome.done.length, "step")}.`);
  }
}

function headline({ id, at, by_name }: HistoryEntry, count: number): string {
  const later = count === 1 ? "" : `, and ${countText(count - 1, "later change")}`;
  return `To undo the change ${id} by ${by_name} at ${at.replace(/\.\d+Z$/, "Z")}${later}:`;
}

/** The changes that the operator asks to undo. */
interface Undone {
  readonly history: History;
  readonly point: RollbackPoint;
  /** Ordered from newest to oldest. */
  readonly changes: readonly Change[];
  /** The id of the chosen entry or step. Absent with `--to`. */
  readonly target?: string;
  /** The id of the entry that the argument names. */
  readonly named?: readonly string[];
}

async function requireNoGap(
  client: Client,
  peers: readonly Peer[],
  { history, point, changes }: Undone,
): Promise<void> {
  const gap = await findGap(history, point, changes, peers, historyReader(client));
  if (gap === undefined) return;
  const message = `the answering peer's history has a gap: ${gap.reason}. Nothing was changed.`;
  throw new Failure(EXIT.general, "HISTORY_GAP", oneLine(message), { next: oneLine(gap.remedy) });
}

/** Finds the given change and all later changes. Without `text`, finds the latest change. */
async function changesFrom(client: Client, peers: readonly Peer[], text: string | undefined): Promise<Undone> {
  const wanted = text?.trim().toLowerCase();
  const isMeant = ({ id, steps }: HistoryEntry) =>
    wanted === undefined || [id, ...steps.map((step) => step.id)].includes(wanted);
  const undoneIn = (history: History): Undone | undefined => {
    const entry = entriesOf(history.changes).find(isMeant);
    if (entry === undefined) return undefined;
    const changes = changesSince(history.changes, entry);
    const point = { at: (changes.at(-1) ?? entry).at, isLatest: wanted === undefined };
    return { history, point, changes, target: wanted ?? entry.id, named: wanted === undefined ? [] : [entry.id] };
  };
  // Read past the wanted entry, because a command's steps can continue on the next page.
  const history = await readHistory(client, (read) => entriesOf(read).slice(0, -1).some(isMeant));
  const undone = undoneIn(history);
  if (undone !== undefined) return undone;
  const advice = await adviceFor(peers, historyReader(client), (other) => {
    const point = undoneIn(other)?.point;
    return point !== undefined && gapAt(other, point) === undefined;
  });
  const what = text === undefined ? "no change" : `no change "${text}"`;
  throw new Failure(EXIT.general, "NOT_FOUND", `the answering peer has seen ${what} since ${history.since}.`, {
    next: oneLine(`arctic history lists the changes. ${advice}`),
  });
}

async function changesAfter(client: Client, peers: readonly Peer[], time: string): Promise<Undone> {
  const isLater = ({ at }: Change) => Date.parse(at) > Date.parse(time);
  const history = await readHistory(client, (read) => !read.every(isLater));
  const afterTime = { at: new Date(Date.parse(time) + 1).toISOString() };
  if (Date.parse(time) < Date.parse(history.since)) {
    const advice = await adviceFor(peers, historyReader(client), (other) => gapAt(other, afterTime) === undefined);
    throw new Failure(EXIT.general, "NOT_FOUND", `the answering peer's history only begins at ${history.since}.`, {
      next: oneLine(`Choose a later time, or another peer. ${advice}`),
    });
  }
  const oldest = entriesOf(history.changes).findLast(({ steps }) => steps.some(isLater));
  const changes = oldest === undefined ? [] : changesSince(history.changes, oldest);
  // A command that was running at that time is undone from its first step.
  const point = changes.findLast((change) => !isLater(change)) ?? afterTime;
  return { history, point, changes };
}
