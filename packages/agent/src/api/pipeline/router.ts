import type { Operation } from "@arctic/client/schema";
import { OPERATIONS, type OperationName } from "@arctic/client/schema";

/** The operation that a path leads to, and the values of the path's parameters. */
export interface Route {
  readonly name: OperationName;
  readonly operation: Operation;
  readonly params: Readonly<Record<string, string>>;
}

/** Paths without parameters come first, so `/v1/peers/self` wins over `/v1/peers/{peer_id}`. */
const ROWS = (Object.entries(OPERATIONS) as [OperationName, Operation][])
  .map(([name, operation]) => ({ name, operation, pattern: operation.path.split("/") }))
  .sort((a, b) => Number(a.operation.path.includes("{")) - Number(b.operation.path.includes("{")));

/** Finds the operation for a request. */
export function routeOf(method: string, path: string): Route | undefined {
  const segments = path.split("/");
  for (const { name, operation, pattern } of ROWS) {
    if (operation.method !== method || pattern.length !== segments.length) continue;
    const params = paramsIn(pattern, segments);
    if (params !== undefined) return { name, operation, params };
  }
  return undefined;
}

function paramsIn(pattern: readonly string[], segments: readonly string[]): Record<string, string> | undefined {
  const params: Record<string, string> = {};
  for (const [index, part] of pattern.entries()) {
    const segment = segments[index] ?? "";
    if (!part.startsWith("{")) {
      if (part !== segment) return undefined;
    } else if (segment === "") return undefined;
    else params[part.slice(1, -1)] = decoded(segment);
  }
  return params;
}

/** Leaves badly encoded text as it is. The parameter's schema refuses it. */
function decoded(segment: string): string {
  try {
    return decodeURIComponent(segment);
  } catch {
    return segment;
  }
}
