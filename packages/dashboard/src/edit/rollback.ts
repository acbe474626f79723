import type { Change, History, Peer } from "@arctic/client";
import { createBatch } from "@arctic/client/internal";
import { countText } from "@arctic/client/portable";
import {
  blocksOf,
  changesOf,
  changesSince,
  clusterDomainIn,
  detailsOf,
  entriesOf,
  findGap,
  type HistoryEntry,
  isPolicyStep,
  plannedServices,
  requestOf,
  resourceOf,
  rollbackPlan,
  type Step,
  stateOf,
  stepsBeforePolicy,
  withGrantMark,
  withMembers,
} from "@arctic/controlplane";
import { readPages, request, unchangedSince } from "../api/request.ts";
import type { Question } from "../parts/confirm.tsx";
import { timeText } from "../parts/format.ts";
import { readPolicy } from "../state/cluster.ts";
import { readHistory } from "../state/history.ts";
import { effectsOf } from "./effects.ts";

const FIRST_PAGE = 200;

/** A rollback leaves alone what people have enrolled. */
export const isOfGateway = ({ type }: Change): boolean => type === "enrolment" || type === "person";

/** Plans to undo an entry of the history and all later ones, as `arctic rollback` does. */
export async function rollbackTo(entryId: string): Promise<Question> {
  const isWanted = ({ id }: HistoryEntry): boolean => id === entryId;
  const read = await readHistory(FIRST_PAGE, (whole) => whole.some(isWanted));
  const history = { ...read, changes: read.changes.filter((one) => !isOfGateway(one)) };
  const entry = entriesOf(history.changes).find(isWanted);
  if (entry === undefined) throw new Error("The history no longer has this change.");
  // The page's lists may lack the history's latest change. They also omit revoked peers, whose services must not return.
  const [state, services, peers, revokedKeys, { failovers }, devicePage, { delegation }, people] = await Promise.all([
    readPolicy(),
    readPages("/v1/services", "services"),
    readPages("/v1/peers", "peers"),
    readPages("/v1/access/revoked-keys", "revoked_keys"),
    request("GET", "/v1/failovers"),
    request("GET", "/v1/devices?limit=1"),
    request("GET", "/v1/sign-in"),
    readPages("/v1/people", "people"),
  ]);
  const changes = changesSince(history.changes, entry);
  const gap = await findGap(history, changes.at(-1) ?? entry, changes, peers, historyOf);
  if (gap !== undefined) {
    const lines = [`A rollback could restore the wrong settings: ${gap.reason}.`, gap.remedy];
    return { title: "This peer's history has a gap", lines, act: undefined };
  }
  const deviceRange = devicePage.is_range_set ? devicePage.range : undefined;
  const policy = stateOf({ ...state, failovers, deviceRange, delegation, blocks: blocksOf(people) }, state.access);
  const present = withMembers(policy, { ...state, peers, services });
  const { steps, notes, warnings } = rollbackPlan(changes, present, { revokedKeys, target: entry.id });
  const set = changesOf(steps);
  const entries = entriesOf(changes);
  const act = async (): Promise<void> => {
    const batch = createBatch("rollback");
    const undo = entries.map(({ id }) => id);
    const body = { changes: set, undo };
    const first = stepsBeforePolicy(steps);
    for (const step of first) await send(step, batch, undo);
    if (set.length > 0) await request("POST", "/v1/access/changes", { headers: { "x-arctic-batch": batch }, body });
    for (const step of steps.filter((one) => !isPolicyStep(one) && !first.includes(one))) await send(step, batch, undo);
  };
  const effects = set.length === 0 ? [] : await effectsOf(set, { services: plannedServices(steps) });
  const details = detailsOf(steps.map(withoutKey), present);
  const granting = details.filter(({ grants_access }) => grants_access);
  return {
    title: steps.length === 0 ? "There is nothing to undo" : "Undo this change and all later ones?",
    lines: [
      ...(steps.length === 0 ? [] : summaryOf(entries, entry, steps, granting.length)),
      warnings.map((warning) => `Warning: ${warning}`),
      steps.flatMap(keyWarningOf),
      notes,
      ...effects,
    ],
    steps: [...granting, ...details.filter(({ grants_access }) => !grants_access)].map(({ text, grants_access }) =>
      withGrantMark(text, grants_access),
    ),
    act: steps.length === 0 ? undefined : act,
  };
}

/** A deleted or restored device is known by its name. Its key would only fill the dialog. */
function withoutKey(step: Step): Step {
  const { present, wanted } = step;
  if (present !== undefined && wanted !== undefined) return step;
  return {
    ...step,
    present: present && { ...present, settings: { ...present.settings, public_key: undefined } },
    wanted: wanted && { ...wanted, public_key: undefined },
  };
}

function keyWarningOf({ type, present, wanted }: Step): string[] {
  if (type !== "device" || wanted !== undefined) return [];
  const { name } = present?.settings ?? {};
  return [
    `Warning: this revokes the key of ${name}. A second rollback may not restore it: the device then needs a new file.`,
  ];
}

/** Counts the steps by their effect, such as `Deletes 2 rules and 1 device.` */
function summaryOf(
  entries: readonly HistoryEntry[],
  { at }: HistoryEntry,
  steps: readonly Step[],
  grantCount: number,
): string[] {
  const authors = new Intl.ListFormat("en-GB").format(new Set(entries.map(({ by_name }) => by_name)));
  const domain = steps.find(({ type }) => type === "cluster_domain");
  const stepsByVerb = Map.groupBy(
    steps.filter((step) => step !== domain),
    ({ present, wanted }) => (present === undefined ? "Restores" : wanted === undefined ? "Deletes" : "Changes"),
  );
  const effects = [...stepsByVerb].map(([verb, some]) => {
    const subjects = [...Map.groupBy(some, ({ type }) => type)].map(
      ([type, { length }]) => (resourceOf(type)?.settingId && resourceOf(type)?.label) || countText(length, type),
    );
    return `${verb} ${new Intl.ListFormat("en-GB").format(subjects)}.`;
  });
  return [
    `Undoes ${countText(entries.length, "change")}, made since ${timeText(at)} by ${authors}.`,
    ...effects,
    ...(domain === undefined ? [] : [`The cluster domain becomes ${clusterDomainIn(domain.wanted)}.`]),
    grantCount === 0
      ? "No step grants access."
      : `${countText(grantCount, "step")} ${grantCount === 1 ? "grants" : "grant"} access.`,
  ];
}

function historyOf({ id }: Peer): Promise<History | undefined> {
  return request("GET", "/v1/history?limit=1000", { peer: id }).catch(() => undefined);
}

/** Sends a step about a service or a peer. */
function send(step: Step, batch: string, undo: readonly string[]): Promise<unknown> {
  const query = undo.length === 0 ? "" : (`?undo=${undo.join(",")}` as const);
  const { id, body } = requestOf(step);
  const condition = step.present === undefined ? unchangedSince(undefined) : unchangedSince(step.present.etag ?? "*");
  const options = { headers: { ...condition, "x-arctic-batch": batch }, ...(body !== undefined && { body }) };
  if (step.type === "service" && step.present === undefined) return request("POST", `/v1/services${query}`, options);
  const path = step.type === "peer" ? "/v1/peers" : "/v1/services";
  return request(body === undefined ? "DELETE" : "PUT", `${path}/${encodeURIComponent(id)}${query}`, options);
}
