import type { Arctic } from "./cluster.ts";
import { poll, type Service, servicesAt } from "./state.ts";
import type { Check, Checks, Claim } from "./view/result.ts";

/** Most packets that a counter may have beyond those of the checks, such as retries and the kernel's own replies. */
const strayPackets = 1_000;

const engineNames = { pegasus: "Pegasus", tempest: "Tempest" } as const;

/**
 * Checks that the data planes' counters at the entry and the exit account for the traffic of every check, in the
 * service and engine that it claims. Only then sets `carried_by` of the checks.
 */
export async function checkCounters(checks: Checks, arctic: Arctic): Promise<void> {
  const claimed = checks.all.filter(({ ok, claim }) => ok && claim !== undefined);
  let isProven = true;
  for (const host of ["alpha", "gamma"]) {
    const name = `${host}'s counters account for the traffic`;
    await checks.make(name, [`${host}-dataplane`, `${host}-agent`], async () => {
      let services: Service[] = [];
      // The agent reads the counters every two seconds.
      await poll(10_000, async () => {
        services = await servicesAt(arctic, host);
        return shortfall(services, claimed);
      });
      expectNoDetour(services, claimed);
      return { detail: describeCounters(services) };
    });
    isProven = isProven && checks.all.at(-1)?.ok === true;
  }
  if (!isProven) return;
  for (const check of claimed) if (check.claim !== undefined) check.carried_by = engineNames[check.claim.engine];
}

function shortfall(services: readonly Service[], claimed: readonly Check[]): string | undefined {
  const short = sums(claimed).flatMap(({ service, engine, amount }) =>
    counted(services, service, engine)
      .filter((count) => count < amount)
      .map((count) => `${engineNames[engine]} counted ${count} of ${amount} for ${service}`),
  );
  return short.length === 0 ? undefined : short.join(", ");
}

/** Throws if Tempest counted many more packets than were sent through it: Pegasus then did not carry the downloads. */
function expectNoDetour(services: readonly Service[], claimed: readonly Check[]): void {
  for (const { name } of services) {
    const expected = sums(claimed).find(({ service, engine }) => service === name && engine === "tempest")?.amount ?? 0;
    const most = Math.max(...counted(services, name, "tempest"));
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
function counted(services: readonly Service[], name: string, engine: Claim["engine"]): number[] {
  const traffic = services.find((service) => service.name === name)?.traffic;
  if (engine === "pegasus") return [traffic?.pegasus.bytes_out ?? 0];
  return [traffic?.tempest.packets_in ?? 0, traffic?.tempest.packets_out ?? 0];
}

function describeCounters(services: readonly Service[]): string {
  return services
    .map(({ name, traffic }) => {
      const megabytes = ((traffic?.pegasus.bytes_out ?? 0) / 1e6).toFixed(1);
      const pegasus = `Pegasus ${megabytes} MB in ${traffic?.pegasus.flows_total ?? 0} flows`;
      const { packets_in = 0, packets_out = 0 } = traffic?.tempest ?? {};
      return `${name} ${pegasus}, Tempest ${packets_in} packets there, ${packets_out} back`;
    })
    .join("; ");
}
