import ts from "typescript";
import { describe, expect, it } from "vitest";

const ENTRIES = ["index", "verify", "host", "channel"];
const pathOf = (entry: string) => `packages/core/src/${entry}.ts`;
const program = ts.createProgram(ENTRIES.map(pathOf), {
  allowImportingTsExtensions: true,
  noEmit: true,
  module: ts.ModuleKind.NodeNext,
  moduleResolution: ts.ModuleResolutionKind.NodeNext,
  target: ts.ScriptTarget.ES2023,
  types: [],
});

/** Returns the exports of an entry point that have no doc comment, each with its file. */
function unexplained(entry: string): string[] {
  const path = pathOf(entry);
  const checker = program.getTypeChecker();
  const file = program.getSourceFile(path);
  const module = file === undefined ? undefined : checker.getSymbolAtLocation(file);
  if (module === undefined) throw new Error(`${path} exports nothing`);
  return checker.getExportsOfModule(module).flatMap((exported) => {
    const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
    const isExplained = symbol.getDocumentationComment(checker).length > 0;
    return isExplained
      ? []
      : [`${exported.name} in ${symbol.declarations?.[0]?.getSourceFile().fileName.replace(/.*packages/, "packages")}`];
  });
}

describe("the exports of core", () => {
  it.each(ENTRIES)("all have a doc comment in %s", (entry) => {
    expect(unexplained(entry)).toEqual([]);
  });
});
