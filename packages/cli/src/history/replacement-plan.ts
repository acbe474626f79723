import { isDeepStrictEqual } from "node:util";
import type { Change } from "@arctic/client";
import type { Settings } from "@arctic/client/portable";
import {
  type Configuration,
  delegationFrom,
  diff,
  inOrder,
  isEnded,
  type Plan,
  peersIn,
  type Step,
  type Subject,
  settingsOfDelegation,
  subjectAfter,
  successorOf,
  withPeersMapped,
} from "@arctic/controlplane";
import type { PeerId } from "@arctic/core";

/**
 * The configuration that is lost when a peer is revoked: its own settings, and the services that have it as their
 * source.
 */
export interface Legacy {
  readonly id: string;
  readonly settings: Settings;
  readonly services: readonly Pick<Subject, "settings" | "isBlocked">[];
}

export function legacyOfMember(id: string, { subjects }: Configuration): Legacy {
  return {
    id,
    settings: subjects.find((subject) => subject.id === id)?.settings ?? {},
    services: subjects.filter(({ settings }) => settings.source_peer_id === id),
  };
}

/** Returns the lost configuration of each revoked peer that is still in the history, newest first. */
export function legaciesIn(changes: readonly Change[]): Legacy[] {
  return changes.flatMap(({ type, subject_id: id, revoked, before: settings }) => {
    if (type !== "peer" || revoked !== id || settings === undefined) return [];
    const ended = changes.filter((change) => change.type === "service" && change.revoked === id);
    return {
      id,
      settings,
      services: ended.map(({ before = {}, was_blocked = false }) => ({ settings: before, isBlocked: was_blocked })),
    };
  });
}

/**
 * Leaves out the services and settings that have changed at the heir since the revocation. An earlier run has carried them over,
 * or an operator has decided about them, so a repetition must not undo that.
 * @param histories each newest first. A history without the revocation began after it.
 */
export function unsettled(
  legacy: Legacy,
  heir: string,
  peers: Configuration["peers"],
  histories: readonly (readonly Change[])[],
): Legacy {
  const later = histories.flatMap((changes) => {
    const revocation = changes.findIndex(({ type, revoked }) => type === "peer" && revoked === legacy.id);
    return revocation < 0 ? changes : changes.slice(0, revocation);
  });
  const isAtHeir = (source: unknown): boolean => source !== legacy.id && successorOf(String(source), peers) === heir;
  const settledNames = new Set(
    later
      .flatMap(({ type, before = {}, after = {} }) => (type === "service" ? [before, after] : []))
      .flatMap(({ name, source_peer_id }) => (isAtHeir(source_peer_id) ? [name] : [])),
  );
  const edits = later.filter(({ subject_id, action }) => subject_id === heir && action === "changed");
  const isSettled = (field: string): boolean =>
    edits.some(({ before, after }) => !isDeepStrictEqual(before?.[field], after?.[field]));
  // The name is carried over in any case, until the heir has had it: rules and the other hosts' services follow that name.
  const hadName = edits.some(({ before }) => before?.name === legacy.settings.name);
  return {
    id: legacy.id,
    settings: Object.fromEntries(
      Object.entries(legacy.settings).filter(([field]) => !(field === "name" ? hadName : isSettled(field))),
    ),
    services: legacy.services.filter(({ settings }) => !settledNames.has(settings.name)),
  };
}

/** Plans the steps that put a member in the place of a revoked peer. Omits steps that are already done. */
export function replacementPlan(legacy: Legacy, newId: string, { subjects, peers }: Configuration): Plan {
  const moved = (settings: Settings) =>
    withPeersMapped(settings, (id) => (id === legacy.id ? newId : successorOf(id, peers)));
  const isGone = (id: unknown) => peers.some((peer) => peer.id === id && isEnded(peer));
  const existing = new Set(
    subjects.filter(({ settings }) => settings.source_peer_id === newId).map(({ settings }) => settings.name),
  );
  const missing = legacy.services.filter(({ settings }) => !existing.has(settings.name));
  // Do not move unapproved services: creating a service approves it, and the old host may have been stolen.
  const blocked = missing.filter(({ isBlocked }) => isBlocked);
  const { addresses: _, ...inherited } = legacy.settings;
  const settingsAfter = ({ type, id, settings }: Subject): Settings => {
    if (id === newId) return { ...settings, ...inherited };
    if (!peersIn(settings).includes(legacy.id)) return settings;
    return type === "delegation" ? withHeir(settings, legacy.id, newId) : moved(settings);
  };
  const kept = subjects.map((subject) => ({ ...subject, settings: settingsAfter(subject) }));
  const recreated = missing
    .filter(({ isBlocked }) => !isBlocked)
    .map(({ settings }) => subjectAfter("service", moved(settings), undefined));
  const wantedSteps = diff({ subjects }, { subjects: [...kept, ...recreated] });
  const leadsNowhere = ({ type, wanted = {} }: Step) =>
    type === "service" && (wanted.source_peer_id === wanted.target_peer_id || isGone(wanted.target_peer_id));
  // The other gateways of a failover pass its key to the new host, so the devices' files stay valid.
  const inheritsKey = wantedSteps.some(
    ({ type, wanted = {} }) => type === "failover" && peersIn(wanted).some((id) => id !== newId && !isGone(id)),
  );
  return {
    steps: inOrder(wantedSteps.filter((step) => !leadsNowhere(step))),
    notes: [
      ...wantedSteps
        .filter(leadsNowhere)
        .map(({ wanted }) => `the service ${wanted?.name} is not moved: its other end is gone, or is the new host`),
      ...wantedSteps
        .filter(({ type }) => type === "device" && !inheritsKey)
        .map(
          ({ wanted }) =>
            `the device ${wanted?.name} needs a new file: arctic devices update ${wanted?.name} --new-key`,
        ),
      ...(inheritsKey ? ["the new host gets the private key for devices from the other gateways of its failover"] : []),
      ...wantedSteps
        .filter(({ type }) => type === "delegation")
        .map(
          () =>
            `people must sign in again before their leases end. The new host needs the page's certificate, and the client's secret: arctic sign-in setup --peer ${newId} --client-secret-file FILE`,
        ),
      ...blocked.map(({ settings }) => `the service ${settings.name} is not moved: no operator has approved it`),
    ],
  };
}

/** The heir takes over the old gateway's page, unless it has a page already. */
function withHeir(settings: Settings, oldId: string, heir: string): Settings {
  const terms = delegationFrom(settings);
  const isListed = terms.gateways.some(({ peer_id }) => peer_id === heir);
  const gateways = terms.gateways.flatMap((gateway) => {
    if (gateway.peer_id !== oldId) return gateway;
    return isListed ? [] : { ...gateway, peer_id: heir as PeerId };
  });
  return settingsOfDelegation({ ...terms, gateways });
}
