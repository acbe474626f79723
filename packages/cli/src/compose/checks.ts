import type { License } from "@arctic/core";
import { EXIT, Failure } from "../host/failure.ts";
import type { Observed, Plan } from "./plan.ts";
import type { Compose } from "./schema.ts";

/** Returns a warning for each service, network and rule that is not in the file. */
export function planWarnings(plan: Plan): string[] {
  const services = plan.unlisted.map(({ name, id }) => `service ${name} (${id})`);
  return [...services, ...plan.access.unlisted].map((what) => `the ${what} is not in the file`);
}

/**
 * Returns a warning for each duplicate route between the same source and target peers. Only the service with the older
 * id is used.
 */
export function fileWarnings({ services }: Compose): string[] {
  const seen = new Map<string, string>();
  return services.flatMap(({ name, source_peer, target_peer, routes }) =>
    routes.flatMap((route) => {
      const text = `${route.source_cidr ?? "any"} to ${route.dest_cidr ?? "any"}, priority ${route.priority}`;
      const key = JSON.stringify([source_peer, target_peer, text]);
      const first = seen.get(key);
      if (first === undefined) {
        seen.set(key, name);
        return [];
      }
      const where = first === name ? `${name} has it twice` : `${first} and ${name} both have it on ${source_peer}`;
      return [`the route ${text}: ${where}`];
    }),
  );
}

/** Throws a Failure if the file exceeds the limits of the license. */
export function checkLimits(
  compose: Compose,
  observed: Observed,
  license: Pick<License, "max_nodes" | "max_services">,
): void {
  const kept = observed.services.filter(({ name }) => !compose.services.some((service) => service.name === name));
  const services = compose.services.length + kept.length;
  const over = [
    ...(compose.peers.length > license.max_nodes
      ? [`${compose.peers.length} peers, but the license allows ${license.max_nodes}`]
      : []),
    ...(services > license.max_services
      ? [`${services} services, but the license allows ${license.max_services}`]
      : []),
  ];
  if (over.length === 0) return;
  throw new Failure(EXIT.general, "LICENSE_LIMITS", `the cluster would have ${over.join(" and ")}.`, {
    next: "Nothing was changed. Renew the license with higher limits, or skip this check with --skip-validate.",
  });
}
