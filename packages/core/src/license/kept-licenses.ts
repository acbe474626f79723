/**
 * A renewal may start from an outdated license, such as that of a branch which was off. It then lacks the operators and the
 * revocations of the licenses that its signer has missed. Peers keep those licenses, and they count beside the renewal. Pure.
 */
import { msFromRfc3339 } from "../base/time.ts";
import { type License, operatorsOf } from "./license.ts";

type End = NonNullable<License["ends"]>[number];

const MOST_PREDECESSORS = 64;
const MOST_KEPT = 16;

/** Returns the field `renews` for a renewal of this license. */
export function predecessorsAfter(license: License): string[] {
  return [license.issued_at, ...predecessorsOf(license)].slice(0, MOST_PREDECESSORS);
}

/** The issue dates of the licenses from which this license was renewed, the latest first. */
function predecessorsOf({ renews }: License): string[] {
  return Array.isArray(renews) ? renews.filter((date) => typeof date === "string") : [];
}

/**
 * Returns those of the verified `candidates` that count beside the license, the latest first. A license that names no
 * predecessors replaces all earlier licenses.
 */
export function keptBeside(license: License, candidates: readonly License[]): License[] {
  const predecessors = predecessorsOf(license);
  const sinceMs = msFromRfc3339(predecessors.at(-1) ?? "") ?? Number.POSITIVE_INFINITY;
  const missed = candidates
    .filter((one) => one.customer_id === license.customer_id && idsOf(one).some((id) => idsOf(license).includes(id)))
    .filter((one) => issuedMs(one) > sinceMs && !predecessors.includes(one.issued_at))
    .sort((a, b) => issuedMs(b) - issuedMs(a) || (a.signature < b.signature ? -1 : 1));
  const kept: License[] = [];
  for (const one of missed) {
    const isRenewed = missed.some((other) => predecessorsOf(other).includes(one.issued_at));
    const adds = trustIn(joined(license, [...kept, one])) !== trustIn(joined(license, kept));
    if (!isRenewed && adds) kept.push(one);
  }
  return kept.slice(0, MOST_KEPT);
}

/** Returns the license with the operators and revocations of the licenses that count beside it. Its signature may no longer verify. */
export function withKept(license: License, candidates: readonly License[] = []): License {
  return joined(license, keptBeside(license, candidates));
}

/** The operator of the later license ranks higher. Of two revocations, the earlier instants apply. */
function joined(license: License, kept: readonly License[]): License {
  if (kept.length === 0) return license;
  const all = [license, ...kept];
  const [operator, ...former_operators] = all
    .flatMap(operatorsOf)
    .filter((one, at, list) => list.findIndex(({ client_id }) => client_id === one.client_id) === at);
  const endById = new Map<string, End>();
  for (const end of all.flatMap(({ ends = [] }) => ends))
    endById.set(end.id, stricter(endById.get(end.id) ?? end, end));
  return { ...license, ...(operator && { operator, former_operators }), ends: [...endById.values()] };
}

function stricter(a: End, b: End): End {
  const untilMs = ({ decisions_until = "" }: End): number => msFromRfc3339(decisions_until) ?? 0;
  return untilMs(b) < untilMs(a) ? b : a;
}

const trustIn = (license: License): string => JSON.stringify([operatorsOf(license), license.ends ?? []]);
const issuedMs = ({ issued_at }: License): number => msFromRfc3339(issued_at) ?? 0;
const idsOf = ({ license_id, replaces }: License): string[] => [license_id, ...replaces];
