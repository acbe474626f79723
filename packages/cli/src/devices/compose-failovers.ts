/** The steps that make a cluster's failovers match the section `failovers` of a compose file. */
import { differencesOf, type Failover } from "@arctic/client";

/**
 * A failover in a compose file. The file holds no key: a new failover uses its first gateway's key, and an existing
 * failover keeps its key.
 */
export interface ComposeFailover {
  readonly name: string;
  readonly peers: readonly string[];
}

export type FailoverStep =
  | {
      readonly type: "put_failover";
      readonly name: string;
      readonly peers: readonly string[];
      readonly etag: string | undefined;
      readonly differs: readonly string[];
      /** True if a gateway gets the key. */
      readonly isGranting: boolean;
    }
  | { readonly type: "delete_failover"; readonly name: string; readonly etag: string };

/**
 * Plans the failovers. A file without the section leaves them unchanged. `unlisted` names the failovers that are kept
 * although the section omits them.
 */
export function planFailovers(
  {
    failovers: wanted,
    peers,
  }: {
    readonly failovers?: readonly ComposeFailover[] | undefined;
    readonly peers: readonly { readonly name: string }[];
  },
  present: readonly Failover[],
  idOf: (peer: string) => string | undefined,
  isPruning: boolean,
): { readonly steps: FailoverStep[]; readonly unlisted: string[] } {
  if (wanted === undefined) return { steps: [], unlisted: [] };
  const nameOf = (id: string) => peers.find(({ name }) => idOf(name) === id)?.name ?? id;
  const puts = wanted.flatMap(({ name, peers: gateways }): FailoverStep[] => {
    const current = present.find((one) => one.name === name);
    const before: readonly string[] = current?.peer_ids ?? [];
    const after = gateways.map((peer) => idOf(peer) ?? peer);
    const differs = current === undefined ? [] : differencesOf({ peer_ids: before }, { peer_ids: after }, nameOf);
    if (current !== undefined && differs.length === 0) return [];
    const isGranting = after.some((id) => !before.includes(id));
    return [{ type: "put_failover", name, peers: gateways, etag: current?.etag, differs, isGranting }];
  });
  const others = present.filter(({ name }) => !wanted.some((one) => one.name === name));
  if (!isPruning) return { steps: puts, unlisted: others.map(({ name }) => `failover ${name}`) };
  const deletions = others.map(({ name, etag }): FailoverStep => ({ type: "delete_failover", name, etag }));
  return { steps: [...deletions, ...puts], unlisted: [] };
}

export function failoverStepText(step: FailoverStep): string {
  if (step.type === "delete_failover")
    return `delete failover ${step.name}: it is not in the file. Its gateways may still know its private key`;
  const verb = step.etag === undefined ? "create" : "update";
  return `${verb} failover ${step.name}: ${step.peers.join(",")} share the private key for devices`;
}

/** Returns the `failovers` section of an exported file. Omits gateways that are not members. */
export function exportedFailovers(
  failovers: readonly Failover[],
  nameById: ReadonlyMap<string, string>,
  leaveOut: (what: string) => void,
): ComposeFailover[] {
  return failovers.flatMap(({ name, peer_ids }) => {
    for (const id of peer_ids.filter((one) => !nameById.has(one)))
      leaveOut(`the gateway ${id} of the failover ${name}, because it is not a member`);
    const peers = peer_ids.flatMap((id) => nameById.get(id) ?? []);
    return peers.length === 0 ? [] : [{ name, peers }];
  });
}
