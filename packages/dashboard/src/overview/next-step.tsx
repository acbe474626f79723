import { Card } from "../parts/parts.tsx";
import type { State } from "../state/cluster.ts";
import { hasScope } from "../state/rights.ts";

/** Leads from an empty cluster to its first rule. Shows nothing once a rule or a service exists. */
export function NextStep({ state }: { readonly state: State }) {
  const step = stepOf(state);
  if (step === undefined || !hasScope(state, step.scope)) return null;
  return (
    <Card title="Next step">
      <p>{step.text}</p>
      <div class="actions">
        <a class="button" href={step.page}>
          {step.button}
        </a>
      </div>
    </Card>
  );
}

const STEPS = {
  host: {
    text: "This cluster has one host. Invite a host at another site.",
    button: "Invite a host",
    page: "#/peers/invite",
    scope: "peers.write",
  },
  network: {
    text: "Tell Arctic which LAN is behind each host.",
    button: "New network",
    page: "#/access/network",
    scope: "access.write",
  },
  rule: {
    text: "No traffic passes until a rule allows it.",
    button: "New rule",
    page: "#/access/rule",
    scope: "access.write",
  },
} as const;

function stepOf({ overview, networks, devices, rules, services }: State) {
  if (rules.length + services.length > 0) return undefined;
  if (networks.length + devices.length > 1) return STEPS.rule;
  return overview.sites.length > 1 ? STEPS.network : STEPS.host;
}
