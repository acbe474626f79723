import { type Advice, adviceText, type Fault } from "@arctic/core/faults";
import { entryOf, type Severity } from "./catalog.ts";

/** A problem in a cluster. `status`, `doctor`, the dashboard and the metrics all show the same list of problems. */
export interface ClusterProblem extends Fault, Advice {
  readonly severity: Severity;
  readonly subject: {
    readonly type: "cluster" | "peer" | "network" | "device" | "rule" | "service";
    readonly id: string;
    readonly name: string;
  };
  /** The summary and the remedies, as one line. Programs read the code and the facts. */
  readonly text: string;
}

/** A problem with its causes and consequences. Both lists hold keys such as `host ID`. */
export interface ProblemWithCauses {
  readonly problem: ClusterProblem;
  readonly explains: readonly string[];
  readonly explainedBy: readonly string[];
}

export const CLUSTER: ClusterProblem["subject"] = { type: "cluster", id: "", name: "" };

/** The keys of causes. `EVERYTHING` explains each problem that has any cause. */
export const EVERYTHING = "everything";
export const CUT_OFF = "cut off";
export const hostKey = (id: string): string => `host ${id}`;
export const firewallKey = (id: string): string => `firewall ${id}`;
export const pathKey = (one: string, other: string): string => `path ${[one, other].sort().join(" ")}`;
export const networkKey = (name: string): string => `network ${name}`;

export function problemOf(
  subject: ClusterProblem["subject"],
  { code, facts }: Fault,
  { explains = [], explainedBy = [] }: Partial<Omit<ProblemWithCauses, "problem">> = {},
): ProblemWithCauses {
  const { severity, advice } = entryOf(code);
  const said = advice({ ...(entryOf(code) === entryOf("reported") && { detail: code }), ...facts, ...subject });
  return { problem: { code, severity, subject, facts, ...said, text: adviceText(said) }, explains, explainedBy };
}

const SEVERITIES: readonly Severity[] = ["failing", "warning", "note"];

/**
 * Drops each problem that another problem explains. Sorts the rest worst first, in the same order on every peer.
 * @param unknown the keys of possible causes that cannot be checked now. They hide their consequences, too.
 */
export function rootCauses(faults: readonly ProblemWithCauses[], unknown: readonly string[] = []): ClusterProblem[] {
  const explained = new Set([...unknown, ...faults.flatMap(({ explains }) => explains)]);
  const isExplained = ({ explainedBy }: ProblemWithCauses) =>
    explainedBy.length > 0 && (explained.has(EVERYTHING) || explainedBy.some((key) => explained.has(key)));
  return faults
    .filter((one) => !isExplained(one))
    .map(({ problem }) => problem)
    .sort((a, b) => SEVERITIES.indexOf(a.severity) - SEVERITIES.indexOf(b.severity));
}
