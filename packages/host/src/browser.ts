import type { HostNode, Kinds, NodeOptions, NoSchemas, SharedSchemas } from "./node/contract.ts";
import { openNodeOn } from "./node/open-node.ts";
import { pagePlatform } from "./platforms/page.ts";
import type { ListenOptions } from "./transport/web-socket-server.ts";

export * from "./types.ts";

/** Opens a node in this page. `listen` accepts connections from other pages of this origin. */
export function openNode<const K extends Kinds = NoSchemas, const S extends SharedSchemas = NoSchemas>(
  options: NodeOptions<K, number | string | ListenOptions, S>,
): Promise<HostNode<K, S>> {
  return openNodeOn(pagePlatform, options);
}
