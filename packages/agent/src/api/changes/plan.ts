/** Gathers what the validation of a change set needs from a request. Every write of the policy's items starts here. */

import type { PlannedService, PolicyChange } from "@arctic/client/schema";
import { batchFrom } from "@arctic/controlplane";
import { type ChangeScene, type Requested, type ValidPlan, validateChanges } from "@arctic/controlplane/agent";
import { isTombstone, type PeerId, type SignedRecord } from "@arctic/core";
import { deviceVersionsIn } from "@arctic/core/access";
import { changesOfItem, changesOfTypes } from "../../storage/history/past-changes.ts";
import type { Call } from "../resources/context.ts";
import { openTickets } from "../tickets/open-tickets.ts";

type Request = Pick<Call<"applyChanges">, "peer" | "context" | "caller">;

export interface Extras {
  readonly joining?: readonly PeerId[] | undefined;
  readonly services?: readonly PlannedService[] | undefined;
  /** The records that the caller has signed for the request. */
  readonly signed?: () => readonly SignedRecord[];
  readonly undo?: readonly string[] | undefined;
  readonly silent?: readonly PeerId[];
}

/** Throws Refusal for the first change that cannot be stored. */
export function planChanges(call: Request, changes: readonly Requested[], extras: Extras = {}): ValidPlan {
  return validateChanges(sceneOf(call, extras), changes);
}

function sceneOf({ peer: getPeer, context, caller }: Request, extras: Extras): ChangeScene {
  const { joining = [], signed = () => [], undo = [], silent = [] } = extras;
  const peer = getPeer();
  let invited: ReadonlySet<string> | undefined;
  return {
    peer,
    policy: peer.policy,
    services: extras.services,
    joining: new Set(joining),
    invited: () => {
      invited ??= new Set(openTickets(peer, context.tickets, context.clock.now()).tickets.map(({ id }) => id));
      return invited;
    },
    signedDevices: () => deviceVersionsIn(signed().flatMap((record) => (isTombstone(record) ? [] : record))),
    requester: { client: caller?.clientId, command: batchFrom(caller?.batch)?.command },
    undo,
    silent,
    historyOf: (type, id) => changesOfItem(context.history, type, id),
    historyOfTypes: (types) => changesOfTypes(context.history, types),
  };
}

const ANSWER_MS = 4_000;
/** A member answers a call that it does not know with an error, which is an answer too. */
const ROLL_CALL = '{"question":"is_there"}';

/** Returns the linked members that do not answer now. The failure detector needs longer to notice a cut. */
export async function silentMembers({ peer, context: { clock } }: Request): Promise<PeerId[]> {
  const linked = peer()
    .otherAgents()
    .filter(({ link }) => link !== undefined);
  const silent = new Set(linked.map(({ peerId }) => peerId));
  const calls = linked.map(async ({ peerId }) => {
    if ((await peer().call(peerId, ROLL_CALL)).type === "answered") silent.delete(peerId);
  });
  const { promise: timeUp, resolve } = Promise.withResolvers<void>();
  const cancel = clock.after(ANSWER_MS, resolve);
  await Promise.race([Promise.all(calls), timeUp]).finally(cancel);
  return [...silent];
}

/** A gateway adds its data plane to its record some seconds after it has joined. */
const ANNOUNCEMENT = { limitMs: 5_000, pollMs: 100 } as const;

/** Waits, for a limited time, until the gateways of the changes have announced their data planes. */
export async function announcementsFor(
  { peer, context: { clock } }: Request,
  changes: readonly PolicyChange[],
): Promise<void> {
  const gateways = new Set(
    changes.flatMap((change) => {
      if (change.type === "device") return change.value?.peer_id ?? [];
      if (change.type === "delegation") return change.value?.gateways.map(({ peer_id }) => peer_id) ?? [];
      return change.type === "failover" ? (change.value?.peer_ids ?? []) : [];
    }),
  );
  const endsAt = clock.elapsedMs() + ANNOUNCEMENT.limitMs;
  const isAwaited = (id: PeerId) => peer().bodyOf(id) !== undefined && peer().bodyOf(id)?.pegasus === undefined;
  while ([...gateways].some(isAwaited) && clock.elapsedMs() < endsAt)
    await new Promise<void>((resolve) => void clock.after(ANNOUNCEMENT.pollMs, resolve));
}
