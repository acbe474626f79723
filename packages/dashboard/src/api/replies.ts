/** Finds a reply's type in the API's table of operations. Only types are imported, so the page bundles no schema. */
import type { OPERATIONS, OperationName, ReplyOf } from "@arctic/client/schema";

type Operations = typeof OPERATIONS;

type WithoutQuery<Path> = Path extends `${infer Bare}?${string}` ? Bare : Path;

type Segments<Path> = Path extends `${infer First}/${infer Rest}` ? [First, ...Segments<Rest>] : [Path];

type WithAnyParameters<Parts> = { [At in keyof Parts]: Parts[At] extends `{${string}}` ? string : Parts[At] };

/** The reply of the operation that has this method and path. */
export type ReplyAt<Method, Path> = {
  [Name in OperationName]: [Method, Segments<WithoutQuery<Path>>] extends [
    Operations[Name]["method"],
    WithAnyParameters<Segments<Operations[Name]["path"]>>,
  ]
    ? ReplyOf<Name>
    : never;
}[OperationName];
