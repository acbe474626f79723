/**
 * Judges the reports of both gateways about the host events. The comparison with routers keeps each event short, because
 * TCP's backoff would blur the times of a long event. So each event is played once more, until all reports show it.
 */
import { arcticGateways, type Settings } from "@arctic/testkit/sites/gateways.ts";
import { inParallel } from "@arctic/testkit/sites/jobs.ts";
import { GATEWAYS, type Sites, UPLINKS } from "@arctic/testkit/sites/sites.ts";
import { type HostEvent, seriesOf } from "../host/events.ts";
import { buildSites, joinByArctic } from "../host/joins.ts";
import { DEVICES } from "../host/layout.ts";
import type { Witness } from "../host/run.ts";
import type { Cause, Incident } from "./judge.ts";
import { Observer, type OnResult, webhookUrlAt } from "./observer.ts";

const webhookOf: Settings = (gateway) => ({ ARCTIC_WEBHOOK_URL: webhookUrlAt(`${UPLINKS[gateway]}.1`) });
const observerOf = (sites: Sites) => new Observer(sites, ["exit", "entry"]);

/** Checks that a short event under traffic leaves no problem behind, and no false entry in the history or the webhook. */
export async function reportsWitness(sites: Sites): Promise<Witness> {
  const observer = observerOf(sites);
  return {
    settings: webhookOf,
    after: ({ incidents }) =>
      observer.untilRight({
        sites: GATEWAYS,
        incidents: incidents.map(({ event, beganAt, endedAt }) => ({ cause: causeOf(event), beganAt, endedAt })),
      }),
  };
}

export function playLastingEvents(events: readonly HostEvent[], jobs: number, onResult: OnResult): Promise<void> {
  return inParallel(seriesOf(events), jobs, async (series, newSites) => {
    const devices = Object.values(DEVICES).map(({ name }) => name);
    await playSeries(series, await newSites(1, devices), onResult).catch((error: Error) =>
      onResult(`reports/${series[0]?.name} and the later events could not be played`, [error.message]),
    );
  });
}

async function playSeries(series: readonly HostEvent[], sites: Sites, onResult: OnResult): Promise<void> {
  const hasTwoUplinks = series.some(({ role }) => role === "one-of-two");
  const cluster = arcticGateways(sites, undefined, (gateway) => ({
    ...(hasTwoUplinks && { ARCTIC_UPLINKS: "eth0,eth1" }),
    ...webhookOf(gateway),
  }));
  const interfaces = await buildSites(sites, cluster, hasTwoUplinks);
  const observer = observerOf(sites);
  await joinByArctic(sites, cluster);
  const incidents: Incident[] = [];
  const truth = { sites: GATEWAYS, incidents };
  let before = await observer.untilRight(truth);
  for (const event of series) {
    const incident: Incident = { cause: causeOf(event), beganAt: Date.now(), endedAt: undefined };
    incidents.push(incident);
    await interfaces.begin(event);
    const during = await observer.untilRight(truth);
    await interfaces.end(event);
    incident.endedAt = Date.now();
    const after = await observer.untilRight(truth, event === series.at(-1) ? "ended" : "any");
    onResult(`reports/${event.name}`, [...before, ...during, ...after.map((text) => `after the repair, ${text}`)]);
    before = [];
  }
}

function causeOf({ gateway, role, change }: HostEvent): Cause {
  if (role === "uplink") return { kind: "outage", site: gateway };
  if (role === "one-of-two") return { kind: "host", problems: [`uplink_down ${gateway}`] };
  const routed = gateway === "exit" ? ["exit-routed", "masqueraded"] : ["entry-routed"];
  const networks = change === "route-returns" ? routed : [...routed, gateway, `${gateway}-mapped`];
  // The service has its own address in the entry's LAN.
  const services = gateway === "entry" && change !== "route-returns" ? ["service_inactive own-address"] : [];
  return { kind: "host", problems: [...networks.map((name) => `network_refused ${name}`), ...services] };
}
