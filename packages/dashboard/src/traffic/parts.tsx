/** Components that the traffic page and the flows page share. */
import type { Machine, Peer } from "@arctic/client";
import { machineAddressText, machineNameText, type TrafficNote } from "@arctic/client/portable";
import { isAgent } from "@arctic/controlplane";
import { Folded } from "../parts/folded.tsx";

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
      {notes.map(({ isWarning, text, unnamed = [] }) => (
        <li key={text} class={isWarning ? "warning" : "calm"}>
          {text}
          <Folded items={unnamed} shown={0}>
            {(some) => some.join(", ")}
          </Folded>
        </li>
      ))}
    </ul>
  );
}
