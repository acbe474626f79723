/**
 * Lists the public names of a built checkout. A name is an owner, such as `arctic peers list`, or `OWNER: PART`, such
 * as `GET /v1/peers: response.items[].name`. Its traits are the words on which a caller may rely.
 */
import { execFileSync } from "node:child_process";
import { globSync, readFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { pinnedNode } from "../support/pinned-node.mjs";

const MANUAL = ["README.md", "docs/{tasks,reference}/*.md", "packages/*/*.md", "examples/**/*.{md,ts,tsx}"];
const NOT_MANUAL = ["docs/reference/compatibility.md", "examples/**/*.test.ts", "**/node_modules"];

/** Returns `{ name, traits, isShown }` for each name. `isShown` is true if the manual shows it, and it is not deprecated. */
export function namesOf(checkout) {
  const read = (path) => readFileSync(join(checkout, path), "utf8");
  const pages = globSync(MANUAL, { cwd: checkout, exclude: NOT_MANUAL }).map((path) => codeIn(path, read(path)));
  const packages = globSync("packages/*/package.json", { cwd: checkout })
    .map((path) => ({ folder: join(checkout, path, ".."), ...JSON.parse(read(path)) }))
    .filter((manifest) => manifest.private !== true);
  return [
    ...exportsOf(packages, pages),
    ...settingsOf(packages, read("docs/reference/cli.md")),
    ...commandsOf(JSON.parse(read("packages/cli/dist/oclif.manifest.json")), pages.join("\n")),
    ...routesOf(JSON.parse(read("docs/openapi.json"))),
    ...composeKeysOf(checkout),
  ];
}

/** Returns a page's code blocks and code spans without comments, or what a program imports from Arctic's packages. */
function codeIn(path, text) {
  if (!path.endsWith(".md")) return text.match(/^import [^;]* from "@arctic\/.*/gm)?.join("\n") ?? "";
  return (text.match(/```.*?```|`[^`]+`|@arctic\/\w+/gs) ?? []).join("\n").replace(/(^|\s)\/[/*].*/g, "");
}

function wordsIn(text) {
  return new Set(text.match(/[\w@/-]+/g));
}

/** The entry points, their exports, and `.member` for each member of a type that a library's main entry point exports. */
function* exportsOf(packages, pages) {
  const entries = packages.flatMap(({ folder, name, exports, bin }) =>
    Object.entries(exports).flatMap(([subpath, { types }]) =>
      types === undefined || subpath.startsWith("./internal")
        ? []
        : { name, subpath: subpath.slice(1), isLibrary: bin === undefined, file: join(folder, types.default ?? types) },
    ),
  );
  const files = entries.map(({ file }) => file);
  const program = ts.createProgram(files, { module: ts.ModuleKind.NodeNext, types: [] });
  const checker = program.getTypeChecker();
  for (const { name, subpath, isLibrary, file } of entries) {
    const entry = name + subpath;
    // The same word on a page about something else is a coincidence.
    const words = wordsIn(pages.filter((page) => page.includes(name)).join("\n"));
    const isEntryShown = words.has(entry) || words.has(subpath);
    const isShown = (symbol, word) => isEntryShown && words.has(word) && !isDeprecated(symbol);
    yield { name: entry, traits: [], isShown: isEntryShown };
    for (const exported of checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)))) {
      const symbol = exported.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(exported) : exported;
      const traits = symbol.flags & ts.SymbolFlags.Value ? ["value"] : [];
      yield { name: `${entry}: ${exported.name}`, traits, isShown: isShown(symbol, exported.name) };
      if (subpath !== "" || !isLibrary) continue;
      for (const member of checker.getDeclaredTypeOfSymbol(symbol).getProperties()) {
        const isOurs = member.declarations?.some((one) => !one.getSourceFile().fileName.includes("/node_modules/"));
        const isMemberShown = isOurs && !isDeprecated(symbol) && isShown(member, member.name);
        yield { name: `${entry}: .${member.name}`, traits: [], isShown: isMemberShown };
      }
    }
  }
}

function isDeprecated(symbol) {
  return symbol.getJsDocTags().some(({ name }) => name === "deprecated");
}

/** The programs, with the flags and environment variables that their help names. The CLI's reference has its variables. */
function* settingsOf(packages, cliReference) {
  const variablesIn = (text) => text.match(/\b[A-Z]+(_[A-Z]+)+\b/g) ?? [];
  for (const { folder, bin = {} } of packages) {
    for (const [program, path] of Object.entries(bin)) {
      const help = execFileSync(pinnedNode(), [join(folder, path), "--help"], { encoding: "utf8" });
      const words =
        program === "arctic" ? variablesIn(cliReference) : [...variablesIn(help), ...help.match(/--[a-z-]+/g)];
      for (const name of [program, ...words.map((word) => `${program}: ${word}`)])
        yield { name, traits: [], isShown: true };
    }
  }
}

/** The commands with their arguments and flags. The flags of every command belong to `arctic`. */
function* commandsOf({ commands }, manual) {
  for (const { id, args, flags } of Object.values(commands)) {
    const command = `arctic ${id.replaceAll(":", " ")}`;
    const isShown = manual.includes(command);
    const traitsOf = ({ required, options = [] }) => [required ? "required" : "optional", ...options];
    yield { name: command, traits: [], isShown };
    for (const [at, argument] of Object.values(args).entries())
      yield { name: `${command}: ${at + 1}`, traits: traitsOf(argument), isShown };
    for (const flag of Object.values(flags)) {
      const { name, type, char, aliases = [], allowNo, multiple, hidden, summary = "" } = flag;
      const forms = [type, char && `-${char}`, allowNo && `--no-${name}`, multiple && "repeated"].filter(Boolean);
      yield {
        name: `${flag.helpGroup === "GLOBAL" ? "arctic" : command}: --${name}`,
        traits: [...traitsOf(flag), ...forms, ...aliases.map((alias) => `--${alias}`)],
        isShown: isShown && !hidden && !summary.startsWith("Deprecated"),
      };
    }
  }
}

/** The routes with their parameters, and the fields of their requests and of their successful replies. */
function* routesOf({ paths, components }) {
  for (const [path, operations] of Object.entries(paths)) {
    for (const [method, { parameters = [], requestBody, responses, deprecated }] of Object.entries(operations)) {
      if (deprecated) continue;
      const route = `${method.toUpperCase()} ${path}`;
      const replies = Object.entries(responses).filter(([status]) => status.startsWith("2"));
      yield { name: route, traits: replies.map(([status]) => status), isShown: true };
      for (const given of parameters) {
        const one = components.parameters[given.$ref?.split("/").at(-1)] ?? given;
        if (one.in !== "path" && !one.deprecated)
          yield* fieldsOf(`${route}: ${one.name}`, one.schema, "request", one.required);
      }
      for (const { schema } of Object.values(requestBody?.content ?? {}))
        yield* fieldsOf(`${route}: request`, schema, "request", requestBody.required);
      for (const { schema } of replies.flatMap(([, { content = {} }]) => Object.values(content)))
        yield* fieldsOf(`${route}: response`, schema, "response", true);
    }
  }
}

const PRINT_COMPOSE_SCHEMA = `import { toJSONSchema } from "zod";
import { fileSchema } from "./src/compose/schema.ts";
process.stdout.write(JSON.stringify(toJSONSchema(fileSchema, { io: "input", unrepresentable: "any" })));`;

/** The keys of a compose file. The CLI's bundle exports nothing, so its source is asked. */
function composeKeysOf(checkout) {
  const args = ["--conditions=arctic-source", "--input-type=module", "-e", PRINT_COMPOSE_SCHEMA];
  const schema = execFileSync(pinnedNode(), args, { cwd: join(checkout, "packages/cli"), encoding: "utf8" });
  return [
    { name: "compose", traits: [], isShown: true },
    ...fieldsOf("compose: file", JSON.parse(schema), "request", true),
  ];
}

/** A caller relies on the values that a request may have, and on the fields that a reply always has. */
function* fieldsOf(name, schema, side, isRequired) {
  const variants = schema.anyOf ?? schema.oneOf ?? [schema];
  const types = variants.flatMap(({ type = [] }) => type);
  const values = variants.flatMap((variant) => variant.enum ?? variant.const ?? []);
  const traits =
    side === "request"
      ? [...types, isRequired ? "required" : "optional", ...values.map((value) => `=${value}`)]
      : [...types.filter((type) => type !== "null"), ...(isRequired && !types.includes("null") ? ["always"] : [])];
  const fields = [{ name, traits, isShown: true }];
  for (const { items, properties = {}, required = [] } of variants) {
    const tag = variants.length > 1 ? properties.type?.const : undefined;
    const parent = tag === undefined ? name : `${name}.<${tag}>`;
    if (tag !== undefined) fields.push({ name: parent, traits: [], isShown: true });
    if (items) fields.push(...fieldsOf(`${name}[]`, items, side, false));
    for (const [key, part] of Object.entries(properties))
      fields.push(...fieldsOf(`${parent}.${key}`, part, side, required.includes(key)));
  }
  yield* fields.map((field) => ({ ...field, isShown: field.isShown && !schema.deprecated }));
}
