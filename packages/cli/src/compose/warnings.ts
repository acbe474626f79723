import type { Plan } from "./plan.ts";
import type { Compose } from "./schema.ts";

/** Services that are not in the file. */
export function planWarnings(plan: Plan): string[] {
  return plan.unlisted.map(({ name, id }) => `the service ${name} (${id}) is not in the file`);
}

/** Warns of equal routes of one source peer to one target peer. Only the service with the older id is used. */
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
