/** The text of a finding. Pure. */
import type { Connection, Snapshot } from "./observations.ts";
import type { Finding } from "./search.ts";
import { type End, peerOf, sequenceText } from "./sequence.ts";

/** @param replay the command line that selects the same path and gateways. */
export function findingLines({ sequence, fault, routers, arctic }: Finding, replay: string): string[] {
  const linesOf = (name: string, snapshot: Snapshot | undefined): string[] =>
    (snapshot?.connections ?? []).flatMap((connection, at) =>
      (fault.connection ?? at) === at ? [`  ${name} connection ${at + 1} ${connectionText(connection)}`] : [],
    );
  return [
    `${replay} --play "${sequenceText(sequence)}"`,
    ...linesOf("routers:", routers[fault.burst]),
    ...linesOf("Arctic: ", arctic[fault.burst]),
  ];
}

function connectionText(connection: Connection): string {
  const { outcome, accept } = connection;
  if (outcome !== "opens") return `fails with ${outcome}`;
  if (accept === null) return "is not accepted";
  const previous = accept.position === 0 ? "" : ` (previous: ${accept.previous})`;
  const ends = (["client", "server"] as const).map((end) => endText(end, connection));
  return [`is accepted as number ${accept.position + 1}${previous}`, ...ends].join("; ");
}

function endText(end: End, connection: Connection): string {
  const { is_open, received, input, output } = connection[end];
  if (!is_open) return `${end} is gone`;
  const { written, acknowledged } = connection[peerOf(end)];
  const bytes = written === 0 ? "" : ` ${received} of ${written} bytes (${acknowledged} acknowledged),`;
  return `${end}:${bytes} input ${input}, write ${output}`;
}
