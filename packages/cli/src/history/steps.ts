/** Carries out the steps of a rollback, or of the replacement of a host. */

import {
  ApiError,
  type Client,
  type CreateService,
  type Peer,
  type Service,
  type UpdatePeer,
  type UpdateService,
} from "@arctic/client";
import { changesOf, isPolicyStep, requestOf, type Step, stepsBeforePolicy, stepText } from "@arctic/controlplane";
import { EXIT, Failure } from "../host/failure.ts";
import { failureFromClient } from "../session/client-failure.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

export interface Outcome {
  readonly done: readonly string[];
  /** The steps for peers that cannot be reached. */
  readonly skipped: readonly string[];
}

/**
 * Runs the steps: those about networks, devices and rules as one change set, and each other step by itself. A step fails if its
 * subject has changed since it was read. Throws a Failure that lists the completed steps.
 * @param again the command that continues after a failure
 * @param undo the ids of the changes that the steps may undo
 */
export async function carryOut(
  client: Client,
  steps: readonly Step[],
  peers: readonly Peer[],
  again: string,
  undo: readonly string[] = [],
): Promise<Outcome> {
  const done: string[] = [];
  const skipped: string[] = [];
  const textOf = (step: Step) => oneLine(stepText(step, peers));
  const attempt = async (group: readonly { readonly text: string }[], request: () => Promise<unknown>) => {
    const texts = group.map(({ text }) => text);
    try {
      await request();
    } catch (error) {
      say(texts.map((text) => `  ✗  ${text}`).join("\n"));
      if (error instanceof ApiError && error.code === "PEER_UNREACHABLE") return void skipped.push(...texts);
      throw failureAfter(error, done, `${done.length} of ${steps.length} steps were completed. To continue: ${again}`);
    }
    done.push(...texts);
    say(texts.map((text) => `  ✓  ${text}`).join("\n"));
  };
  const ofPolicy = steps.filter(isPolicyStep).map((step) => ({ text: textOf(step) }));
  const first = stepsBeforePolicy(steps);
  const sendEach = async (some: readonly Step[]) => {
    for (const step of some)
      await attempt([{ text: textOf(step) }], () => send(client.ifMatch(step.present?.etag), step, undo));
  };
  await sendEach(first);
  if (ofPolicy.length > 0) await attempt(ofPolicy, () => client.applyChanges(changesOf(steps), { undo }));
  await sendEach(steps.filter((step) => !isPolicyStep(step) && !first.includes(step)));
  if (skipped.length > 0) {
    say(`The steps marked ✗ need a peer that cannot be reached. When it is back, run: ${again}`);
    process.exitCode = EXIT.partial;
  }
  return { done, skipped };
}

function failureAfter(error: unknown, done: readonly string[], next: string): unknown {
  const failure = failureFromClient(error, false);
  if (!(failure instanceof Failure)) return failure;
  return new Failure(failure.exitCode, failure.code, failure.message, { next, details: { done } });
}

function send(client: Client, step: Step, undo: readonly string[]): Promise<unknown> {
  const { type, present } = step;
  const { id, body } = requestOf(step);
  if (type === "peer") return client.updatePeer(id as Peer["id"], body as UpdatePeer);
  if (body === undefined) return client.deleteService(id as Service["id"]);
  return present === undefined
    ? client.ifNew().createService(body as CreateService, { undo })
    : client.updateService(id as Service["id"], body as UpdateService, { undo });
}
