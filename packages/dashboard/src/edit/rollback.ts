import type { AccessStatus, Change, Peer } from "@arctic/agent/client";
import {
  changesSince,
  configurationOf,
  createBatch,
  type HistoryEntry,
  requestOf,
  rollbackPlan,
  type Step,
  stepText,
} from "@arctic/agent/client/portable";
import { request, unchangedSince } from "../api/request.ts";
import type { Question } from "../parts/confirm.tsx";
import type { State } from "../state/store.ts";

const PATHS: Readonly<Record<Step["type"], string>> = {
  peer: "/v1/peers",
  service: "/v1/services",
  network: "/v1/networks",
  device: "/v1/devices",
  rule: "/v1/access/rules",
};

/** Plans to undo an entry of the history and all later ones, as `arctic rollback` does. */
export async function rollbackTo(entry: HistoryEntry, changes: readonly Change[], state: State): Promise<Question> {
  // The page's own list lacks the revoked peers, whose services must stay ended.
  const [{ peers }, access] = await Promise.all([
    request<{ peers: Peer[] }>("GET", "/v1/peers"),
    request<AccessStatus>("GET", "/v1/access"),
  ]);
  const { steps, notes } = rollbackPlan(changesSince(changes, entry), configurationOf({ ...state, peers, access }));
  const act = async (): Promise<void> => {
    const batch = createBatch("rollback");
    for (const step of steps) await send(step, batch);
  };
  return {
    title: steps.length === 0 ? "There is nothing to undo" : "Undo this change and all later ones?",
    lines: [...steps.map((step) => stepText(step, peers)), ...notes],
    act: steps.length === 0 ? undefined : act,
  };
}

function send(step: Step, batch: string): Promise<unknown> {
  const { id, body } = requestOf(step);
  const condition = step.present === undefined ? unchangedSince(undefined) : unchangedSince(step.present.etag ?? "*");
  const options = { headers: { ...condition, "x-arctic-batch": batch }, ...(body !== undefined && { body }) };
  if (step.type === "service" && step.present === undefined) return request("POST", "/v1/services", options);
  return request(body === undefined ? "DELETE" : "PUT", `${PATHS[step.type]}/${encodeURIComponent(id)}`, options);
}
