/** Components that the traffic page and the flows page share. */
import type { Machine, Peer } from "@arctic/client";
import {
  createGatewayPoll,
  type GatewayPoll,
  machineAddressText,
  machineNameText,
  type TrafficNote,
} from "@arctic/client/portable";
import { isAgent } from "@arctic/controlplane";
import type { ReplyAt } from "../api/replies.ts";
import { request } from "../api/request.ts";

/** A browser opens at most six connections to a host, so leave some for other requests. */
const CONCURRENCY = 4;

export function pollOf<Path extends string>(path: Path, patienceMs: number): GatewayPoll<ReplyAt<"GET", Path>> {
  const ask = ({ id }: Pick<Peer, "id">) => request("GET", path, { peer: id });
  return createGatewayPoll({ ask, concurrency: CONCURRENCY, patienceMs });
}

/** Returns the members that run an agent, sorted by name. */
export function gatewaysAmong(peers: readonly Peer[]): Peer[] {
  return peers.filter(isAgent).sort((a, b) => a.name.localeCompare(b.name));
}

export function machineText(machine: Machine): string {
  return `${machineAddressText(machine)} ${machineNameText(machine)}`;
}

export function MachineCell({ machine }: { readonly machine: Machine }) {
  return (
    <>
      {machineAddressText(machine)}
      <small class="detail">{machineNameText(machine)}</small>
    </>
  );
}

export function Notes({ notes }: { readonly notes: readonly TrafficNote[] }) {
  if (notes.length === 0) return null;
  return (
    <ul class="problems" aria-label="Gateways">
      {notes.map(({ isWarning, text }) => (
        <li key={text} class={isWarning ? "warning" : "calm"}>
          {text}
        </li>
      ))}
    </ul>
  );
}
