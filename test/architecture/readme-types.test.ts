/** Compiles every example of the READMEs under strict TypeScript. A fragment gets the names that its page takes for granted. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { expect, it } from "vitest";

const ROOT = join(import.meta.dirname, "../..");

const HOST = `import { defineKind, openNode } from "@arctic/host";
import * as z from "zod";
const web = { host: "10.0.0.5", port: 443 };
const kinds = { services: defineKind("service", z.object({ host: z.string(), port: z.number() })) };
const node = await openNode({ kinds });
const admin = node;
declare const id: string, secret: string, seeds: string;
declare const render: (all: readonly { id: string }[]) => void, show: typeof render, log: (change: { id: string }) => void;`;

const TEAM = `import { openTeam } from "@arctic/team";
import { useSyncExternalStore } from "react";
import * as z from "zod";
const itemSchema = z.object({ name: z.string(), count: z.number() });
const collections = { items: itemSchema };
const team = await openTeam({ collections });
const anna = team;
declare const statusSchema: z.ZodString, settingsSchema: z.ZodString, id: string, invite: string;
declare const member: { id: string }, device: { id: string }, value: z.infer<typeof itemSchema>;
declare const render: (all: readonly { id: string }[]) => void, upgraded: (old: unknown) => typeof value;`;

const CONTEXT_BY_PAGE = {
  "README.md": HOST,
  "docs/tasks/fleets.md": HOST,
  "packages/host/README.md": HOST,
  "packages/team/README.md": TEAM,
  "packages/core/README.md": "",
  "packages/client/README.md": "",
};

const OPTIONS: ts.CompilerOptions = {
  strict: true,
  exactOptionalPropertyTypes: true,
  noUncheckedIndexedAccess: true,
  allowImportingTsExtensions: true,
  customConditions: ["arctic-source"],
  jsx: ts.JsxEmit.ReactJSX,
  module: ts.ModuleKind.NodeNext,
  target: ts.ScriptTarget.ESNext,
  noEmit: true,
  types: ["node"],
};

it("every example of the READMEs compiles", () => {
  const textByFile = new Map(
    Object.entries(CONTEXT_BY_PAGE).flatMap(([page, context]) => {
      const blocks = [...readFileSync(join(ROOT, page), "utf8").matchAll(/^```(?:ts|js)(x?)\n(.*?)^```/gms)];
      return blocks.map(([, x, code = ""], at): [string, string] => [
        join(ROOT, `test/${page.replaceAll("/", "-")}-${at + 1}.ts${x}`),
        /^import /m.test(code) ? code : `${context}\n{\n${code}}`,
      ]);
    }),
  );
  const host = ts.createCompilerHost(OPTIONS);
  const { readFile } = host;
  host.readFile = (file) => textByFile.get(file) ?? readFile(file);
  const program = ts.createProgram([...textByFile.keys()], OPTIONS, host);
  const errors = [...textByFile.keys()].flatMap((file) => {
    const source = program.getSourceFile(file) as ts.SourceFile;
    return [...program.getSyntacticDiagnostics(source), ...program.getSemanticDiagnostics(source)];
  });
  expect(textByFile.size).toBeGreaterThan(20);
  expect(ts.formatDiagnostics(errors, host)).toBe("");
}, 120_000);
