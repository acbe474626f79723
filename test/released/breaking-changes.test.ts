import { expect, it } from "vitest";
// @ts-expect-error The scripts have no types.
import { breakingChanges } from "../../scripts/released/breaking-changes.mjs";

/** Each row has a released declaration of `NAME`, the current declaration, and the breaking change, if any. */
const CHANGES: readonly (readonly [string, string, string?])[] = [
  ["function NAME(a: string): void", "function NAME(a: string | number, b?: number): number"],
  ["function NAME(a: { x: 1 }): { x: 1 }", "function NAME(a: { x?: 1; y?: 2 }): { x: 1; y: 2 }"],
  ["function NAME(): { type: 'a' }[]", "function NAME(): ({ type: 'a' } | { type: 'b' })[]"],
  ["const NAME: { readonly limit: 5 }", "const NAME: { readonly limit: 6 }"],
  ["function NAME<T>(a: T, b: keyof T & string): T", "function NAME<T>(a: T, b: keyof T & string): T"],
  ["const NAME: string", "const other: string", ": is gone"],
  ["function NAME(a: string): void", "function NAME(a: number): void", "(a): no longer takes string"],
  ["function NAME(a?: string): void", "function NAME(): void", "(a): is gone"],
  ["function NAME(): void", "function NAME(a: string): void", "(): needs more arguments"],
  ["function NAME(a: { x?: 1 }): void", "function NAME(a: { y?: 1 }): void", "(a).x: is gone"],
  ["function NAME(a: { x?: 1 }): void", "function NAME(a: { x: 1 }): void", "(a).x: no longer takes undefined"],
  ["function NAME(a: {}): void", "function NAME(a: { x: 1 }): void", "(a).x: is new and required"],
  ["function NAME(): Promise<{ x: 1 }>", "function NAME(): Promise<{ x?: 1 }>", "().x: may now be absent"],
  ["function NAME(f: (x: { a: 1 }) => void): void", "function NAME(f: (x: {}) => void): void", "(f)(x).a: is gone"],
  ["type NAME = 'a' | 'b'", "type NAME = 'a' | 'c'", ': no longer has "b"'],
  ["class NAME { close(): void }", "class NAME { end(): void }", "().close: is gone"],
];

it("the comparison with a release finds each kind of loss, and accepts additions", () => {
  const [released, present] = [0, 1].map((side) => {
    const lines = CHANGES.map((row, at) => `export declare ${row[side]?.replace("NAME", `name${at}`)};`);
    return new Map([["index.d.ts", lines.join("\n")]]);
  });
  const losses = CHANGES.flatMap(([, , loss], at) => (loss === undefined ? [] : `name${at}${loss}`));
  expect(breakingChanges(released, present)).toEqual(losses.sort());
});
