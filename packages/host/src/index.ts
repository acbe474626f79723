import type { HostNode, Kinds, NodeOptions, NoSchemas, SharedSchemas } from "./node/contract.ts";
import { openNodeOn } from "./node/open-node.ts";
import { serverPlatform } from "./platforms/server.ts";
import type { ListenOptions } from "./transport/web-socket-server.ts";

export * from "./types.ts";

/**
 * Opens a node. The first start founds a cluster, or joins one with an invite. Later starts resume from the store. The
 * process keeps running until the node is closed. Rejects with HostError.
 * @example
 * ```ts
 * const services = defineKind("service", z.object({ host: z.string(), port: z.number() }));
 * const node = await openNode({ store: "a.db", listen: 7946, kinds: { services }, invite: process.env.INVITE });
 * await node.services.put("web", { host: "10.0.0.5", port: 443 });
 * ```
 */
export function openNode<const K extends Kinds = NoSchemas, const S extends SharedSchemas = NoSchemas>(
  options: NodeOptions<K, number | string | ListenOptions, S>,
): Promise<HostNode<K, S>> {
  return openNodeOn(serverPlatform, options);
}
