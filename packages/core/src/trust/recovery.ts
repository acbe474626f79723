/** Shows what a revocation or a new license would do to a cluster's members and operators, before it takes effect. */
import type { Crypto } from "../crypto/crypto.ts";
import type { ClusterId, PeerId } from "../identity/id.ts";
import { withKept } from "../license/kept-licenses.ts";
import { type License, operatorsOf } from "../license/license.ts";
import { isTombstone, type SignedRecord } from "../registry/record.ts";
import { Authority } from "./authority.ts";
import { isConsented } from "./consent.ts";
import { DECISION_KINDS, sortedDecisions } from "./decision.ts";

/** Further decisions, or another license, or both. */
export interface TrustChange {
  readonly decisions?: readonly SignedRecord[];
  readonly license?: License;
}

/** The parts of a node from which its members and operators follow. */
interface TrustSource {
  readonly registry: { all(): Iterable<SignedRecord> };
  readonly cluster: {
    readonly id: ClusterId;
    readonly license: License;
    readonly keptLicenses?: readonly License[] | undefined;
  };
}

/** Returns the members and operators that the node would have after the change. Does not check the change's signatures. */
export function authorityAfter(
  crypto: Pick<Crypto, "sha256" | "verify">,
  { registry, cluster }: TrustSource,
  { decisions = [], license = cluster.license }: TrustChange,
): Pick<Authority, "clients" | "members" | "standingOf" | "isHeld"> {
  const held = [...registry.all()];
  return new Authority({
    cluster: cluster.id,
    license: withKept(license, [cluster.license, ...(cluster.keptLicenses ?? [])]),
    decisions: sortedDecisions([...held.filter(({ kind }) => DECISION_KINDS.has(kind)), ...decisions]),
    left: held.filter((record) => record.kind === "peer" && isTombstone(record)).map(({ owner }) => owner as PeerId),
    isConsented: (record) => isConsented(crypto, record),
  });
}

/** Returns the ids that the license `held` ends or names as operators, and that its successor `next` omits. */
export function lostByRenewal(held: License, next: License): string[] {
  const ends = (held.ends ?? []).filter(({ id }) => !next.ends?.some((end) => end.id === id));
  const operators = operatorsOf(held).filter(({ client_id, public_key }) =>
    operatorsOf(next).every((kept) => kept.client_id !== client_id || kept.public_key !== public_key),
  );
  return [...new Set([...ends.map(({ id }) => id), ...operators.map(({ client_id }) => client_id)])];
}
