import { join } from "node:path";
import { within } from "./cluster.ts";
import { run as runCommand } from "./host/command.ts";
import type { Place, World } from "./host/world.ts";
import { checkout } from "./run.ts";
import { poll } from "./state.ts";

/** Reads an agent's Prometheus metrics. They list the traffic into a network as a service named `network NAME`. */

type Labels = Readonly<Record<string, string>>;

export type Metrics = {
  /** The names of the services that have an end on this host. */
  services: readonly string[];
  /** Adds up the samples that have these labels. The label `service` is the name of a sample's service. */
  sum(metric: string, labels?: Labels): number;
};

export async function metricsAt(world: World, host: Place): Promise<Metrics> {
  const program = join(checkout, "examples/quickstart/programs/metrics.ts");
  const samples = parse(await runCommand(within(world.namespaceByPlace[host], [process.execPath, program])));
  const infos = samples.filter(({ metric }) => metric === "service_info");
  const nameById = new Map(infos.map(({ labels }) => [labels.service_id, labels.name ?? ""]));
  const has = (labels: Labels, [key, value]: [string, string]) =>
    (key === "service" ? nameById.get(labels.service_id) : labels[key]) === value;
  return {
    services: [...new Set(nameById.values())].sort(),
    sum: (metric, wanted = {}) =>
      samples
        .filter((one) => one.metric === metric && Object.entries(wanted).every((label) => has(one.labels, label)))
        .reduce((total, { value }) => total + value, 0),
  };
}

/** Waits until the data planes of alpha and gamma both report these services as active. */
export async function waitUntilCarried(world: World, services: readonly string[], withinMs: number): Promise<void> {
  const waitAt = (host: Place) =>
    poll(withinMs, async () => {
      const { sum } = await metricsAt(world, host);
      const waiting = services.filter((service) => sum("service_active", { service }) === 0);
      return waiting.length === 0 ? undefined : `not active at ${host}: ${waiting.join(", ")}`;
    });
  await Promise.all([waitAt("alpha"), waitAt("gamma")]);
}

function parse(text: string): { metric: string; labels: Labels; value: number }[] {
  return [...text.matchAll(/^arctic_(\w+)(?:\{(.*)\})? (\S+)$/gm)].map(([, metric = "", labels = "", value]) => ({
    metric,
    labels: Object.fromEntries([...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([, key, label]) => [key, label])),
    value: Number(value),
  }));
}
