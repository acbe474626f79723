import type { SignedRecord } from "@arctic/core";
import type { Operation } from "../schema/operation.ts";

/** The variable parts of a request. */
export interface Parts {
  readonly params?: Readonly<Record<string, unknown>>;
  readonly query?: Readonly<Record<string, unknown>>;
  readonly body?: unknown;
  /** The caller's signed decision. */
  readonly decision?: SignedRecord | undefined;
}

/** The path with its parameters and query. Throws a TypeError if a parameter is missing. */
export function pathOf(operation: Pick<Operation, "path">, parts: Parts): string {
  const path = operation.path.replace(/\{(\w+)\}/g, (_, name: string) => {
    const value = parts.params?.[name];
    if (value === undefined || value === "") throw new TypeError(`${operation.path} needs ${name}`);
    return encodeURIComponent(String(value));
  });
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(parts.query ?? {}))
    if (value !== undefined) query.set(name, String(value));
  return query.size === 0 ? path : `${path}?${query}`;
}
