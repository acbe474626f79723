import type { Complaint } from "./history.ts";
import type { KillsReport } from "./kills.ts";
import type { SoakReport } from "./soak.ts";

/** One line for each defect that a run of kills found. */
export function killsDefects({ complaints, versionsUsedTwice }: KillsReport): string[] {
  return [...complaints.map(complaintText), ...versionsUsedTwice.map((version) => `used twice: ${version}`)];
}

/** One line for each defect that a soak found. */
export function soakDefects({ complaints, calmMs, alarms, acknowledged }: SoakReport): string[] {
  return [
    ...complaints.map(complaintText),
    ...(calmMs === undefined ? ["the agents never held the same"] : []),
    ...Object.entries(alarms).flatMap(([event, count]) =>
      count === 0 ? [] : [`${event}: ${count} times in the logs`],
    ),
    ...(acknowledged === 0 ? ["no write was acknowledged"] : []),
  ];
}

const MOST_TOLD = 200;

function complaintText({ kind, where, name, expected, found }: Complaint): string {
  return `${kind}: ${name} on ${where} should be ${expected} and is ${found}`.slice(0, MOST_TOLD);
}
