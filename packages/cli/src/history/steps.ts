/** Carries out the steps of a rollback, or of the replacement of a host. */

import {
  ApiError,
  type Client,
  type CreateService,
  type DeviceInput,
  type FailoverInput,
  type NetworkInput,
  type Peer,
  type RuleInput,
  type Service,
  type UpdatePeer,
  type UpdateService,
} from "@arctic/agent/client";
import { requestOf, type Step, stepText } from "@arctic/agent/client/portable";
import { putRule } from "../access/changes.ts";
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
 * Runs the steps. A step fails if its subject has changed since it was read. Throws a Failure that lists the completed
 * steps.
 * @param again the command that continues after a failure
 */
export async function carryOut(
  client: Client,
  steps: readonly Step[],
  peers: readonly Peer[],
  again: string,
): Promise<Outcome> {
  const done: string[] = [];
  const skipped: string[] = [];
  for (const step of steps) {
    const text = oneLine(stepText(step, peers));
    try {
      await send(client.ifMatch(step.present?.etag), step);
      done.push(text);
      say(`  ✓  ${text}`);
    } catch (error) {
      say(`  ✗  ${text}`);
      if (error instanceof ApiError && error.code === "PEER_UNREACHABLE") skipped.push(text);
      else
        throw failureAfter(
          error,
          done,
          `${done.length} of ${steps.length} steps were completed. To continue: ${again}`,
        );
    }
  }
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

function send(client: Client, step: Step): Promise<unknown> {
  const { type, present, reinstates: reinstate = false } = step;
  const { id, body } = requestOf(step);
  const writer = present === undefined ? client.ifNew() : client;
  if (type === "peer") return client.updatePeer(id as Peer["id"], body as UpdatePeer);
  if (type === "network") return body ? writer.putNetwork(id, body as NetworkInput) : client.deleteNetwork(id);
  if (type === "device")
    return body ? writer.putDevice(id, body as DeviceInput, { reinstate }) : client.deleteDevice(id);
  if (type === "defaults") return writer.putDeviceDefaults(body ?? {});
  if (type === "failover") return body ? writer.putFailover(id, body as FailoverInput) : client.deleteFailover(id);
  if (type === "rule") return body ? putRule(writer, id, body as RuleInput) : client.deleteRule(id);
  if (body === undefined) return client.deleteService(id as Service["id"]);
  return present === undefined
    ? writer.createService(body as CreateService)
    : client.updateService(id as Service["id"], body as UpdateService);
}
