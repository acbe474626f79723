import type { Peer } from "@arctic/agent/client";

export function nameOf(peers: readonly Peer[], id: string): string {
  const peer = peers.find((one) => one.id === id);
  return peer === undefined || peer.name === "" ? id : peer.name;
}
