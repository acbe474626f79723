/** Carries out a merge: first the configuration, so that each host finds it when it arrives, and then the hosts. */
import { ApiError, ConnectionError, type PeerId } from "@arctic/client";
import type { JsonObject } from "@arctic/core";
import { nobleCrypto } from "@arctic/core";
import { signObject } from "@arctic/core/internal";
import { messageOf } from "@arctic/core/internal/base";
import { EXIT, Failure } from "../host/failure.ts";
import { waitUntil } from "../session/wait-until.ts";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";
import type { MergePlan, Move } from "./plan.ts";

/** Throws a Failure with the exit code `partial` if the merge stops after it has changed something. */
export async function carryOutMerge(plan: MergePlan, undo: readonly string[]): Promise<void> {
  const { older, changes, joining, approvals, moves } = plan;
  if (changes.length > 0) {
    await older.client.applyChanges(changes, { joining, undo });
    say(oneLine(`Carried the configuration over to ${older.name}.`));
  }
  const waiting = [...moves];
  try {
    for (const service of approvals) await older.client.approveService(service);
    for (const move of moves) {
      const followers = waiting.slice(1).map(({ host }) => host.id);
      await moveHost(plan, move, followers);
      waiting.shift();
      say(oneLine(`Moved ${move.host.name}.`));
    }
  } catch (error) {
    const names = waiting.map(({ host }) => host.name).join(", ");
    const message = `the merge stopped before ${names} had arrived in ${older.name}: ${messageOf(error)}`;
    throw new Failure(EXIT.partial, "MERGE_INCOMPLETE", oneLine(message), {
      next: "Run the same command again to continue. Until then, the hosts that have moved cannot reach the others.",
      details: { waiting: waiting.map(({ host }) => host.id) },
    });
  }
}

async function moveHost(
  { older, younger, licenseKey }: MergePlan,
  { host, to }: Move,
  followed_by: PeerId[],
): Promise<void> {
  const admission = await older.client.viaPeer(to.peer_id).createAdmission(host.id);
  const terms = {
    peer_id: host.id,
    cluster_id: admission.cluster_id,
    license: older.license.license as JsonObject,
    root: older.facts.license_root,
  };
  const transfer = licenseKey && signObject(nobleCrypto, "license-transfer", licenseKey.secretKey, terms);
  try {
    await younger.client.viaPeer(host.id).move({ ...admission, address: to.address, followed_by, transfer });
  } catch (error) {
    // A host that moves closes its links before it can answer. The older cluster shows whether it has arrived.
    const isUnknown =
      error instanceof ApiError ? error.code === "OUTCOME_UNKNOWN" : error instanceof ConnectionError && error.wasSent;
    if (!isUnknown) throw error;
  }
  await waitUntil(`moving ${host.name}`, async () => {
    const peers = await older.client.allPeers();
    return peers.some(({ id, name }) => id === host.id && name !== "") ? [] : ["it has not connected"];
  });
}
