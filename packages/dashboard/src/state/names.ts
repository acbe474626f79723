import type { Peer } from "@arctic/client";
import type { State } from "./cluster.ts";

export function nameOf(peers: readonly Peer[], id: string): string {
  const peer = peers.find((one) => one.id === id);
  return peer === undefined || peer.name === "" ? id : peer.name;
}

/** Returns the names that can be an end of a connection. */
export function hostNames({ servers, devices }: State): string[] {
  return [...servers, ...devices].map(({ name }) => name);
}

/** Returns the names that a rule accepts. */
export function selectorNames(state: State): string[] {
  const { networks, devices } = state;
  const groups = [...networks, ...devices].flatMap((item) => item.groups);
  return [
    ...networks.map(({ name }) => name),
    ...groups,
    ...(state.access?.delegated_groups ?? []),
    ...hostNames(state),
    "all",
  ];
}
