/** Extracts the TypeScript programs from the libraries' pages, and compiles them. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { root } from "../support/pinned-node.mjs";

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

const OPTIONS = {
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

/** Returns each program's text by a file name. A page's fragments form one program, with the names that the page takes for granted. */
export function programsOf(checkout) {
  return new Map(
    Object.entries(CONTEXT_BY_PAGE).flatMap(([page, context]) => {
      const matches = readFileSync(join(checkout, page), "utf8").matchAll(/^```(?:ts|js)x?\n(.*?)^```/gms);
      const blocks = [...matches].map(([, code]) => code);
      const whole = blocks.filter((code) => /^import /m.test(code));
      const fragments = blocks.filter((code) => !whole.includes(code)).map((code) => `{\n${code}}\n`);
      const programs = fragments.length === 0 ? whole : [...whole, `${context}\n${fragments.join("")}`];
      return programs.map((text, at) => [`${page}-${at + 1}.tsx`, text]);
    }),
  );
}

/** Compiles programs under strict TypeScript against this checkout. Returns each error with its line of code. */
export function errorsIn(programs) {
  const pathOf = (name) => join(root, "test", name.replaceAll("/", "-"));
  const textByPath = new Map([...programs].map(([name, text]) => [pathOf(name), text]));
  const host = ts.createCompilerHost(OPTIONS);
  host.readFile = (path) => textByPath.get(path) ?? ts.sys.readFile(path);
  const program = ts.createProgram([...textByPath.keys()], OPTIONS, host);
  return [...programs].flatMap(([name, text]) => {
    const file = program.getSourceFile(pathOf(name));
    const errors = [...program.getSyntacticDiagnostics(file), ...program.getSemanticDiagnostics(file)];
    return errors.map(({ start, messageText }) => ({
      program: name,
      code: text.split("\n")[file.getLineAndCharacterOfPosition(start).line].trim(),
      message: ts.flattenDiagnosticMessageText(messageText, " "),
    }));
  });
}
