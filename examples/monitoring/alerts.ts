/**
 * The alert rules for Prometheus. Most of them select problems from `arctic_problems`, which is the list of
 * `arctic status`.
 */

import type { ProblemKind } from "@arctic/controlplane";
import { stringify } from "yaml";

interface Alert {
  readonly name: string;
  /** How long the condition has to last. */
  readonly pendingFor: string;
  readonly severity: "critical" | "warning";
  /** The alert's meaning and remedy, with Prometheus's templates. */
  readonly text: string;
}

const UP = 'up{job=~"arctic.*"}';
/** The scraped host: its label `site` in prometheus.yaml, or else its address. */
const SITE = "{{ or $labels.site $labels.instance }}";
const SUBJECT = "{{ $labels.subject }}";
const ANY_PROBLEM =
  "The {{ $labels.subject_type }}{{ with $labels.subject }} {{ . }}{{ end }} has the problem {{ $labels.code }}: arctic status";

/** Alerts about one scraped host. */
const HOST_ALERTS: readonly (Alert & { readonly when: string })[] = [
  {
    name: "ArcticScrapeFails",
    when: `${UP} == 0`,
    pendingFor: "2m",
    severity: "critical",
    text: `Prometheus cannot scrape ${SITE}: check that the host and arctic-agent are up. The page /targets shows the error.`,
  },
  {
    name: "ArcticNotScraped",
    when: `absent(${UP})`,
    pendingFor: "5m",
    severity: "critical",
    text: "Prometheus has no job whose name begins with arctic, so a dead host would go unnoticed: check prometheus.yaml.",
  },
  {
    name: "ArcticSiteCutOff",
    when: 'max by (instance, site, code) (arctic_problems{code="site_cut_off"})',
    pendingFor: "5m",
    severity: "critical",
    text: `${SITE} reaches no other site: check its uplink first.`,
  },
  {
    name: "ArcticPeersDisagree",
    when: "(arctic_peer_hashes_differ_seconds > 300) * on (instance, peer_id) group_left (name) arctic_peer_info",
    pendingFor: "5m",
    severity: "warning",
    text: `${SITE} and {{ $labels.name }} have had different records for {{ $value | humanizeDuration }}: arctic cluster status`,
  },
];

/** Alerts for the problems with these codes. */
const PROBLEM_ALERTS: readonly (Alert & { readonly codes: readonly ProblemKind[] })[] = [
  {
    name: "ArcticPeerUnreachable",
    codes: ["peer_down", "agent_down"],
    pendingFor: "5m",
    severity: "critical",
    text: `No peer can reach the agent of ${SUBJECT}: arctic status`,
  },
  {
    name: "ArcticDataplaneAbsent",
    codes: ["no_dataplane", "dataplane_down"],
    pendingFor: "5m",
    severity: "critical",
    text: `The agent of ${SUBJECT} cannot reach its data plane: systemctl status arctic-dataplane`,
  },
  {
    name: "ArcticStorageRefusesWrites",
    codes: ["storage_failed"],
    pendingFor: "1m",
    severity: "critical",
    text: `The disk of ${SUBJECT} is not writable, so nothing can be changed there: free some space.`,
  },
  {
    name: "ArcticDuplicateIdentity",
    codes: ["peer_cloned"],
    pendingFor: "0m",
    severity: "critical",
    text: `Another running host uses the key of ${SUBJECT}: stop one of them. If it is not yours, the key was stolen.`,
  },
  {
    name: "ArcticServiceNotActive",
    codes: ["service_inactive", "service_degraded"],
    pendingFor: "5m",
    severity: "critical",
    text: `The service ${SUBJECT} is not active: arctic status`,
  },
  {
    name: "ArcticEquivocation",
    codes: ["records_conflict"],
    pendingFor: "0m",
    severity: "warning",
    text: `${SUBJECT} saw two different records that one owner signed with the same version: was a host cloned, or started from an old disk?`,
  },
  {
    name: "ArcticLicenseExpires",
    codes: ["license_expires", "license_in_grace", "license_read_only"],
    pendingFor: "1h",
    severity: "warning",
    text: "The license expires soon or has expired, so renew it. To see the date: arctic license status",
  },
  {
    name: "ArcticPathLosesPackets",
    codes: ["line_lossy"],
    pendingFor: "10m",
    severity: "warning",
    text: `A path from ${SUBJECT} loses packets: arctic status`,
  },
  {
    name: "ArcticClockWrong",
    codes: ["clock_wrong", "clock_fell_back"],
    pendingFor: "10m",
    severity: "warning",
    text: `The clock of ${SUBJECT} is wrong: set it, and use NTP.`,
  },
  {
    name: "ArcticUplinkDown",
    codes: ["uplink_down"],
    pendingFor: "2m",
    severity: "warning",
    text: `An uplink of ${SUBJECT} does not work: arctic status`,
  },
];

/** Every agent reports the same problems, so this expression merges their series. */
function problems(selector: string): string {
  return `max by (code, subject_type, subject) (arctic_problems{${selector}})`;
}

/**
 * Returns the text of alerts.yaml. Two rules cover the codes without an alert of their own, including
 * those of later versions.
 */
export function alertRules(): string {
  const covered = ["site_cut_off", ...PROBLEM_ALERTS.flatMap(({ codes }) => codes)].join("|");
  const alerts: readonly (Alert & { readonly when: string })[] = [
    ...HOST_ALERTS,
    ...PROBLEM_ALERTS.map((alert) => ({ ...alert, when: problems(`code=~"${alert.codes.join("|")}"`) })),
    {
      name: "ArcticFailing",
      when: problems(`severity="failing",code!~"${covered}"`),
      pendingFor: "2m",
      severity: "critical",
      text: ANY_PROBLEM,
    },
    {
      name: "ArcticWarning",
      when: problems(`severity="warning",code!~"${covered}"`),
      pendingFor: "10m",
      severity: "warning",
      text: ANY_PROBLEM,
    },
  ];
  const rules = alerts.map(({ name, when, pendingFor, severity, text }) => ({
    alert: name,
    expr: when,
    for: pendingFor,
    labels: { severity },
    annotations: { summary: text },
  }));
  return stringify({ groups: [{ name: "arctic", rules }] }, { lineWidth: 0 });
}
