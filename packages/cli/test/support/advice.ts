/**
 * Finds the texts that can recommend a command: the strings and JSX in the packages' sources, and the shipped alerts.
 */
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";

const ROOT = join(import.meta.dirname, "../../../..");

/** A placeholder for a value that the program inserts. */
export const INSERTED = "VALUE";

export interface Text {
  /** The file and the line. */
  readonly place: string;
  readonly text: string;
}

/** Returns each text that contains the word `arctic`, except for the commands' examples. */
export function textsWithCommands(): Text[] {
  const read = (file: string) => readFileSync(join(ROOT, file), "utf8");
  const sources = globSync("packages/{core,client,controlplane,agent,dataplane,cli,dashboard}/src/**/*.{ts,tsx}", {
    cwd: ROOT,
  });
  const alerts = globSync("examples/monitoring/*.yaml", { cwd: ROOT }).flatMap((file) =>
    read(file)
      .split("\n")
      .flatMap((line, at) => {
        const text = /^\s*(?:summary|description): (.*)$/.exec(line)?.[1];
        return text === undefined ? [] : { place: `${file}:${at + 1}`, text };
      }),
  );
  return [...sources.flatMap((file) => textsInSource(file, read(file))), ...alerts]
    .filter(({ text }) => text.includes("arctic "))
    .map(({ place, text }) => ({ place, text: text.replace(/\{\{.*?\}\}/g, INSERTED) }));
}

function textsInSource(file: string, source: string): Text[] {
  if (!/arctic [^\n]/.test(source)) return [];
  const tree = ts.createSourceFile(file, source, ts.ScriptTarget.Latest);
  const texts: Text[] = [];
  const visit = (node: ts.Node, isInText: boolean): void => {
    if (ts.isPropertyDeclaration(node) && node.name.getText(tree) === "examples") return;
    const variants = variantsOf(node);
    if (variants !== undefined && !isInText) {
      const { line } = tree.getLineAndCharacterOfPosition(node.getStart(tree));
      texts.push(...variants.map((text) => ({ place: `${file}:${line + 1}`, text })));
    }
    const isPart = ts.isTemplateSpan(node) || ts.isJsxExpression(node) ? isInText : variants !== undefined;
    node.forEachChild((child) => visit(child, isPart && !(ts.isJsxElement(child) || isCondition(node, child))));
  };
  visit(tree, false);
  return texts;
}

function isCondition(parent: ts.Node, child: ts.Node): boolean {
  return ts.isConditionalExpression(parent) && parent.condition === child;
}

/** Returns the texts that an expression can yield, or `undefined` if the expression does not build a text. */
function variantsOf(node: ts.Node): string[] | undefined {
  if (ts.isStringLiteralLike(node)) return [node.text];
  if (ts.isJsxText(node)) return [node.text.replace(/\s+/g, " ")];
  if (ts.isParenthesizedExpression(node)) return variantsOf(node.expression);
  if (ts.isJsxExpression(node)) return node.expression && variantsOf(node.expression);
  if (ts.isConditionalExpression(node)) return [...partOf(node.whenTrue), ...partOf(node.whenFalse)];
  if (ts.isBinaryExpression(node) && node.operatorToken.kind === ts.SyntaxKind.PlusToken)
    return concatenated([partOf(node.left), partOf(node.right)]);
  if (ts.isJsxElement(node))
    return concatenated(node.children.map((child) => (ts.isJsxElement(child) ? ["\n"] : partOf(child))));
  if (!ts.isTemplateExpression(node)) return undefined;
  const spans = node.templateSpans.flatMap(({ expression, literal }) => [partOf(expression), [literal.text]]);
  return concatenated([[node.head.text], ...spans]);
}

function partOf(node: ts.Node): string[] {
  return variantsOf(node) ?? [INSERTED];
}

/**
 * Concatenates the parts so that each variant of each part occurs in at least one result. Generating all combinations
 * would yield too many results.
 */
function concatenated(parts: readonly string[][]): string[] {
  const length = Math.max(1, ...parts.map((variants) => variants.length));
  return Array.from({ length }, (_, at) => parts.map((variants) => variants[at % variants.length]).join(""));
}
