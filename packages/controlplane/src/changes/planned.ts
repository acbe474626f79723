/** The types that the planners of networks, devices, failovers and rules share. */

import type { Change, PlannedService, PolicyChange } from "@arctic/client/schema";
import type { SigningFacts } from "@arctic/client/signing";
import type { PeerId } from "@arctic/core";
import type { Device, Policy } from "@arctic/core/access";
import { Refusal } from "../base/refusal.ts";
import { forbiddenRangeText } from "../checks/refusals.ts";
import type { Requester } from "../history/closings.ts";
import type { RecordView } from "../records/view.ts";
import type { Draft } from "../resources/draft.ts";

/** Everything that a change set is validated against. */
export interface ChangeScene {
  readonly peer: RecordView;
  readonly policy: Policy;
  /** The services that the caller will change before it applies the set. Only a check has any. */
  readonly services?: readonly PlannedService[] | undefined;
  /** The hosts that have an open ticket. */
  readonly invited: () => ReadonlySet<string>;
  /** The hosts that count as members although they have not joined yet. */
  readonly joining: ReadonlySet<PeerId>;
  /** The devices in the caller's signed records. Another agent may have chosen their addresses. */
  readonly signedDevices: () => readonly Device[];
  readonly requester: Requester;
  /** The members that have just failed to answer, although they do not count as down yet. */
  readonly silent: readonly PeerId[];
  /** The ids of the changes that the request may undo. */
  readonly undo: readonly string[];
  /** Returns an item's changes in this peer's history, newest first. */
  readonly historyOf: (type: string, id: string) => readonly Change[];
  /** Returns all changes of these types in this peer's history, newest first. */
  readonly historyOfTypes: (types: readonly string[]) => readonly Change[];
}

export interface ChangePlan {
  /** In the order of the changes. */
  readonly planned: readonly Planned[];
  readonly draft: Draft;
}

/** A valid change. */
export interface Planned {
  readonly change: PolicyChange;
  /** Absent if the change needs no record. */
  readonly facts: SigningFacts | undefined;
  /** True if the device may have a key that was once revoked. */
  readonly reinstates?: boolean;
  /** The device that has this device's key until the set deletes it. */
  readonly renames?: string | undefined;
}

/** Throws Refusal if no exit would carry traffic to the CIDR. */
export function checkAddresses(text: string | undefined): void {
  const refusal = forbiddenRangeText(text);
  if (refusal !== undefined) throw new Refusal("INVALID_CIDR", refusal);
}
