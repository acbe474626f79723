/** The functions that applications call are those that the libraries' manuals and the examples import. */
import { readFileSync } from "node:fs";
import ts from "typescript";
import { expect, it } from "vitest";
import { findFiles } from "../tiers.ts";

const LIBRARY_IMPORT = /import \{([^}]*)\} from "(@arctic\/(?:core|host|team|client)[\w/]*)"/g;
const USERS = findFiles(
  ["README.md", "docs/*/*.md", "packages/{core,host,team,client}/*.md", "examples/**/*.{ts,tsx}"],
  ["examples/**/*.test.ts", "examples/quickstart/**"],
);
const OPTIONS: ts.CompilerOptions = {
  allowImportingTsExtensions: true,
  customConditions: ["arctic-source"],
  module: ts.ModuleKind.NodeNext,
  noEmit: true,
  noLib: true,
  types: [],
};

it("each function and class that an application imports has an example", () => {
  const imports = USERS.flatMap((file) => [...readFileSync(file, "utf8").matchAll(LIBRARY_IMPORT)]);
  const fileOf = (name = "") => ts.resolveModuleName(name, import.meta.filename, OPTIONS, ts.sys).resolvedModule;
  const paths = imports.map(([, , name]) => fileOf(name)?.resolvedFileName ?? "");
  const program = ts.createProgram([...new Set(paths)], OPTIONS);
  const checker = program.getTypeChecker();
  const called = imports.flatMap(([, names = ""], at) => {
    const module = checker.getSymbolAtLocation(program.getSourceFile(paths[at] ?? "") as ts.SourceFile) as ts.Symbol;
    const wanted = names.split(",").map((name) => name.trim().split(" ")[0]);
    return checker
      .getExportsOfModule(module)
      .filter(({ name }) => wanted.includes(name))
      .map((symbol) => (symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol))
      .filter(({ flags }) => flags & (ts.SymbolFlags.Function | ts.SymbolFlags.Class));
  });
  const missing = [...new Set(called)].filter(
    (symbol) => !symbol.getJsDocTags().some(({ name }) => name === "example"),
  );
  expect(called.length).toBeGreaterThan(20);
  expect(missing.map(({ name, declarations }) => `${name} in ${declarations?.[0]?.getSourceFile().fileName}`)).toEqual(
    [],
  );
});
