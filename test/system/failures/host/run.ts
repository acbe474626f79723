/**
 * Plays series of host events in two copies of the sites at the same time: one joined by plain routers, and one by
 * Arctic. The flows stay open from one event to the next.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { arcticGateways, type Cluster, type Settings } from "@arctic/testkit/sites/gateways.ts";
import { allOrThrow, inParallel, type NewSites } from "@arctic/testkit/sites/jobs.ts";
import type { Sites } from "@arctic/testkit/sites/sites.ts";
import { type Cell, cellsOf } from "../judge.ts";
import type { Verdict } from "../verdict.ts";
import { type HostEvent, seriesOf } from "./events.ts";
import type { Interfaces } from "./interfaces.ts";
import { buildSites, joinByArctic, routersWithDevices, watchLeaks } from "./joins.ts";
import { DEVICES, PORT, pathsOf } from "./layout.ts";
import { startTraffic, type Traffic } from "./traffic.ts";

export interface HostOptions {
  /** The number of clusters that run at once. */
  readonly jobs: number;
  /** How much later than behind routers a flow may work again, or a new rule may be in force. */
  readonly toleranceS: number;
  /** The shortest time for which an interface, its address or its route is away. */
  readonly awayS: number;
  /** A built checkout to run instead of this checkout. */
  readonly checkout?: string | undefined;
  /** Creates a further judge for each cluster, before the cluster's programs start. */
  readonly witness?: ((sites: Sites) => Promise<Witness>) | undefined;
}

/** What the test has broken, and when. The times are in milliseconds since the epoch. */
export interface Incident {
  readonly event: HostEvent;
  readonly interfaceName: string;
  readonly beganAt: number;
  /** Undefined while the event lasts. */
  endedAt: number | undefined;
}

/** A running cluster, and its incidents so far. The last incident is the current one. */
export interface Scene {
  readonly sites: Sites;
  readonly cluster: Cluster;
  readonly incidents: readonly Incident[];
}

/** Judges more than the traffic. Each method returns a sentence for each fault that it finds. */
export interface Witness {
  /** Additional settings for the gateways' programs. */
  readonly settings?: Settings;
  /** Called when the traffic has recovered. The next event waits for the promise. */
  after?(scene: Scene): Promise<string[]>;
}

export type HostResult = { readonly failure: HostEvent; readonly logs: readonly string[] } & (
  | { readonly kind: "compared"; readonly verdicts: readonly Verdict[]; readonly faults: readonly string[] }
  | { readonly kind: "broken"; readonly error: string }
);

/** One copy of the sites. */
interface Side {
  readonly interfaces: Interfaces;
  readonly traffic: Traffic;
}

interface Stage extends Scene {
  readonly incidents: Incident[];
  readonly routers: Side;
  readonly arctic: Side;
  readonly witness: Witness | undefined;
  /** Lists the packets that have left unencrypted since the last call. */
  readonly takeLeaks: () => Promise<string[]>;
}

/** A flow is watched for this long beyond the tolerance, so that a late flow differs from a dead flow. */
const MARGIN_S = 10;
const SETTLE_S = 120;

export async function playHostEvents(
  events: readonly HostEvent[],
  options: HostOptions,
  onResult: (result: HostResult) => void = () => {},
): Promise<HostResult[]> {
  const results: HostResult[] = [];
  await inParallel(seriesOf(events), options.jobs, (series, newSites) =>
    playSeries(series, options, newSites, (result) => {
      results.push(result);
      onResult(result);
    }),
  );
  return results;
}

/** If an event cannot be played, the state of the sites is unknown, so the later events are not played either. */
async function playSeries(
  series: readonly HostEvent[],
  options: HostOptions,
  newSites: NewSites,
  onResult: (result: HostResult) => void,
): Promise<void> {
  const devices = Object.values(DEVICES).map(({ name }) => name);
  const plainSites = await newSites(1, devices);
  const sites = await newSites(1, devices);
  const hasTwoUplinks = series.some(({ role }) => role === "one-of-two");
  const witness = await options.witness?.(sites);
  const cluster = arcticGateways(sites, options.checkout, (gateway) => ({
    ...(hasTwoUplinks && { ARCTIC_UPLINKS: "eth0,eth1" }),
    ...witness?.settings?.(gateway),
  }));
  const remaining = [...series];
  let earlierLogs = new Set<string>();
  const newLogs = (): string[] => cluster.logs().filter((line) => !earlierLogs.has(line));
  try {
    const [routers, arctic] = (await allOrThrow([
      routersSide(plainSites, hasTwoUplinks),
      arcticSide(sites, cluster, hasTwoUplinks),
    ])) as [Side, Side];
    const takeLeaks = await watchLeaks(sites);
    const stage: Stage = { sites, cluster, incidents: [], routers, arctic, witness, takeLeaks };
    for (const event of series) {
      onResult({ kind: "compared", failure: event, ...(await play(event, stage, options)), logs: newLogs() });
      remaining.shift();
      earlierLogs = new Set(cluster.logs());
    }
  } catch (error) {
    for (const [at, failure] of remaining.entries())
      onResult({ kind: "broken", failure, error: (error as Error).message, logs: at === 0 ? newLogs() : [] });
  }
}

async function routersSide(sites: Sites, hasTwoUplinks: boolean): Promise<Side> {
  const routers = routersWithDevices(sites);
  const interfaces = await buildSites(sites, routers, hasTwoUplinks);
  await routers.connect();
  return { interfaces, traffic: await startTraffic(sites, pathsOf(false)) };
}

async function arcticSide(sites: Sites, cluster: Cluster, hasTwoUplinks: boolean): Promise<Side> {
  const interfaces = await buildSites(sites, cluster, hasTwoUplinks);
  await joinByArctic(sites, cluster);
  const traffic = await startTraffic(sites, pathsOf(true));
  // Until both gateways have their plans, the first packets take the default route.
  await traffic.open();
  return { interfaces, traffic };
}

/** Adds a rule while the event lasts. A connection that needs this rule shows that both gateways have learned it. */
async function play(
  event: HostEvent,
  stage: Stage,
  { toleranceS, awayS }: HostOptions,
): Promise<{ verdicts: Verdict[]; faults: string[] }> {
  const { routers, arctic, cluster, incidents, witness } = stage;
  const both = <T>(step: (side: Side) => Promise<T>): Promise<T[]> => allOrThrow([routers, arctic].map(step));
  await both(({ traffic }) => traffic.open());
  // The server knows masqueraded clients by the exit's address, so their connections end with that address.
  if (event.name === "host/exit/lan/new-address") await both(({ traffic }) => traffic.endMasqueraded());

  const interfaceName = arctic.interfaces.affectedBy(event).name;
  const incident: Incident = { event, interfaceName, beganAt: Date.now(), endedAt: undefined };
  const rulePort = PORT + incidents.push(incident);
  await both(({ interfaces }) => interfaces.begin(event));
  const rule = `access allow --name port-${rulePort} --from entry --to exit --ports tcp/${rulePort}`;
  const ruleAdded = cluster.arctic("exit", rule);
  // On a busy machine, the CLI may outlast the event. Its failure is thrown below.
  ruleAdded.catch(() => {});
  await sleep(awayS * 1000);
  await both(({ interfaces }) => interfaces.end(event));
  incident.endedAt = Date.now();

  const limitS = toleranceS + MARGIN_S;
  const [ofRouters = [], ofArctic = []] = await both(async ({ traffic }) => {
    const checks = [traffic.check(limitS), ruleAdded.then(() => traffic.reach(limitS, rulePort))];
    return (await allOrThrow(checks)).flat();
  });
  // If the agents are still apart, the next event would measure the effects of this one.
  await arctic.traffic.reach(SETTLE_S, rulePort);
  const after = await witness?.after?.(stage);
  const leaks = (await stage.takeLeaks()).map((packet) => `left unencrypted: ${packet}`);
  return {
    verdicts: cellsOf(ofRouters, ofArctic).map((cell) => ({
      kind: isEqual(cell, toleranceS) ? "equal" : "fault",
      cell,
    })),
    faults: [...leaks, ...(after ?? [])],
  };
}

/** Every flow survives every event behind routers, so no difference is accepted. Arctic may recover sooner. */
function isEqual({ routers, arctic }: Cell, toleranceS: number): boolean {
  return routers?.outcome === "works" && arctic?.outcome === "works" && arctic.seconds - routers.seconds <= toleranceS;
}
