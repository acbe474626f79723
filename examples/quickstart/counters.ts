import type { World } from "./host/world.ts";
import { type Metrics, metricsAt } from "./metrics.ts";
import { poll } from "./state.ts";
import type { Check, Checks, Claim } from "./view/result.ts";

/**
 * The most packets that a counter may show in addition to the checks' own, such as retries and the kernel's replies.
 */
const strayPackets = 1_000;

const engineNames = { pegasus: "Pegasus", tempest: "Tempest" } as const;

/**
 * Checks that the data planes' counters at the entry and the exit account for the traffic of every check, under the
 * network or service and the engine that the check claims. Sets `carried_by` on the checks only if they do.
 */
export async function checkCounters(checks: Checks, world: World): Promise<void> {
  const claimed = checks.all.filter(({ ok, claim }) => ok && claim !== undefined);
  let isProven = true;
  for (const host of ["alpha", "gamma"] as const) {
    const name = `${host}'s counters account for the traffic`;
    await checks.make(name, [`${host}-dataplane`, `${host}-agent`], async () => {
      let detail = "";
      // The agent reads the counters every two seconds.
      await poll(10_000, async () => {
        const metrics = await metricsAt(world, host);
        expectNoDetour(metrics, claimed);
        detail = describeCounters(metrics);
        return shortfall(metrics, claimed);
      });
      return { detail };
    });
    isProven = isProven && checks.all.at(-1)?.ok === true;
  }
  if (!isProven) return;
  for (const check of claimed) if (check.claim !== undefined) check.carried_by = engineNames[check.claim.engine];
}

function shortfall(metrics: Metrics, claimed: readonly Check[]): string | undefined {
  const short = sums(claimed).flatMap(({ service, engine, amount }) =>
    counted(metrics, service, engine)
      .filter((count) => count < amount)
      .map((count) => `${engineNames[engine]} counted ${count} of ${amount} for ${service}`),
  );
  return short.length === 0 ? undefined : short.join(", ");
}

/**
 * Throws if Tempest counted many more packets than the checks sent through it. That would mean that Pegasus did not
 * carry the downloads.
 */
function expectNoDetour(metrics: Metrics, claimed: readonly Check[]): void {
  for (const name of metrics.services) {
    const expected = sums(claimed).find(({ service, engine }) => service === name && engine === "tempest")?.amount ?? 0;
    const most = Math.max(...counted(metrics, name, "tempest"));
    if (most > expected + strayPackets)
      throw new Error(`Tempest counted ${most} packets for ${name}, but only ${expected} were sent`);
  }
}

/** Adds up the claims of all checks for each service and engine. */
function sums(claimed: readonly Check[]): Claim[] {
  const total = new Map<string, Claim>();
  for (const { claim } of claimed) {
    if (claim === undefined) continue;
    const key = `${claim.service} ${claim.engine}`;
    total.set(key, { ...claim, amount: claim.amount + (total.get(key)?.amount ?? 0) });
  }
  return [...total.values()];
}

/** The bytes toward the client for Pegasus, or the packets in each direction for Tempest. */
function counted({ sum }: Metrics, service: string, engine: Claim["engine"]): number[] {
  if (engine === "pegasus") return [sum("service_bytes_total", { service, path: "pegasus", direction: "out" })];
  return ["in", "out"].map((direction) => sum("service_packets_total", { service, direction }));
}

function describeCounters(metrics: Metrics): string {
  return metrics.services
    .map((service) => {
      const [bytes = 0] = counted(metrics, service, "pegasus");
      const [there, back] = counted(metrics, service, "tempest");
      const flows = metrics.sum("service_flows_total", { service });
      const pegasus = `Pegasus ${(bytes / 1e6).toFixed(1)} MB in ${flows} ${flows === 1 ? "flow" : "flows"}`;
      return `\n    ${service.padEnd(20)} ${pegasus}, Tempest ${there} packets there, ${back} back`;
    })
    .join("");
}
