// Describes a built checkout's public API as TypeScript declarations: the packages' exports, the commands with their
// flags, and the routes of the OpenAPI file.
import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join, posix } from "node:path";
import ts from "typescript";
import { pinnedNode } from "../support/pinned-node.mjs";

/** Returns a map from a file's name to its text. `index.d.ts` exports every part under the name that users know. */
export function surfaceOf(checkout) {
  const read = (...path) => readFileSync(join(checkout, ...path), "utf8");
  const packages = readdirSync(join(checkout, "packages")).map((folder) => ({
    folder,
    ...JSON.parse(read("packages", folder, "package.json")),
  }));
  const fileByModule = new Map(packages.filter((one) => one.private !== true).flatMap(entryPointsOf));
  const files = new Map();
  // What 0.5 recorded stays. Later entry points under `/internal` are unstable, so no release promises them.
  const stable = [...fileByModule].filter(([name]) => !name.includes("/internal") || name.startsWith("@arctic/host/"));
  const queue = new Set(stable.map(([, file]) => file));
  for (const file of queue) {
    const text = withoutComments(read("packages", file)).replace(
      /(from |import ?\(?)["'](.+?)["']/g,
      (all, word, to) => {
        const local = to.startsWith(".") ? posix.join(file, "..", to).replace(/\.js$/, ".d.ts") : fileByModule.get(to);
        if (local === undefined) return all;
        queue.add(local);
        return `${word}"../../${local.replace(/\.d\.ts$/, ".js")}"`.replace("../../", "../".repeat(depthOf(file)));
      },
    );
    files.set(file, text);
  }
  const commands = Object.values(JSON.parse(read("packages/cli/dist/oclif.manifest.json")).commands);
  const index = [
    ...stable.map(([name, file]) => `export * as "${name}" from "./${file.replace(/\.d\.ts$/, ".js")}";`),
    `export declare const program: {\n${packages.flatMap((one) => programsOf(checkout, one)).join("\n")}\n};`,
    `export declare const command: {\n${commands.flatMap(commandTypes).join("\n")}\n};`,
    `export declare const route: {\n${routeTypes(JSON.parse(read("docs/openapi.json"))).join("\n")}\n};`,
  ];
  return files.set("index.d.ts", `${index.join("\n")}\n`);
}

function entryPointsOf({ folder, name, exports }) {
  return Object.entries(exports).flatMap(([subpath, { types }]) =>
    types === undefined ? [] : [[name + subpath.slice(1), posix.join(folder, types.default ?? types)]],
  );
}

function depthOf(file) {
  return file.split("/").length - 1;
}

function withoutComments(text) {
  const file = ts.createSourceFile("any.d.ts", text, ts.ScriptTarget.Latest);
  return ts.createPrinter({ removeComments: true }).printFile(file).replace(/^ +/gm, "");
}

/** The flags and environment variables that a program's help names. */
function programsOf(checkout, { folder, bin = {} }) {
  return Object.entries(bin).map(([name, path]) => {
    const program = join(checkout, "packages", folder, path);
    // The CLI's short help lists only the everyday commands.
    const flags = name === "arctic" ? ["--help", "--all"] : ["--help"];
    const help = execFileSync(pinnedNode(), [program, ...flags], { encoding: "utf8" });
    const words = new Set(help.match(/(?<![\w-])--[a-z][a-z-]+|\b[A-Z]+(_[A-Z]+)+\b/g));
    return `"${name}"(settings: { ${[...words].map((word) => `"${word}"?: string;`).join(" ")} }): void;`;
  });
}

function commandTypes({ id, aliases = [], hiddenAliases = [], flags, args }) {
  const members = Object.entries(flags).flatMap(([long, flag]) => {
    const { aliases: others = [], char, charAliases = [], allowNo, required, options, multiple } = flag;
    const spellings = [
      ...[long, ...others, ...(allowNo ? [`no-${long}`] : [])].map((name) => `--${name}`),
      ...[char ?? [], charAliases].flat().map((letter) => `-${letter}`),
    ];
    const value = flag.type === "boolean" ? "true" : valueType(options);
    const type = multiple ? `${value} | (${value})[]` : value;
    return spellings.map((name, at) => `"${name}"${required && at === 0 ? "" : "?"}: ${type};`);
  });
  const positional = Object.values(args).map(
    ({ required, options }, at) => `, argument${at + 1}${required ? "" : "?"}: ${valueType(options)}`,
  );
  return [id, ...aliases, ...hiddenAliases].map(
    (name) => `"arctic ${name.replaceAll(":", " ")}"(flags: { ${members.join(" ")} }${positional.join("")}): void;`,
  );
}

function valueType(options) {
  return options?.map((option) => JSON.stringify(option)).join(" | ") ?? "string";
}

function routeTypes(api) {
  const resolved = (node) => node.$ref?.split("/").reduce((at, key) => (key === "#" ? at : at[key]), api) ?? node;
  const typeOf = (node) => {
    const { type, anyOf, oneOf, items, properties = {}, required = [], ...rest } = resolved(node);
    const variants = anyOf ?? oneOf ?? (Array.isArray(type) ? type.map((one) => ({ ...node, type: one })) : undefined);
    if (variants !== undefined) return variants.map(typeOf).join(" | ");
    if ("const" in rest || "enum" in rest) return valueType(rest.enum ?? [rest.const]);
    if (type === "array") return `(${typeOf(items ?? {})})[]`;
    if (type !== "object") return type === "integer" ? "number" : (type ?? "unknown");
    return objectOf(Object.entries(properties).map(([key, value]) => [key, typeOf(value), required.includes(key)]));
  };
  const bodiesOf = ({ content = {} }, isRequired) =>
    Object.entries(content).map(([format, { schema }]) => [format, typeOf(schema), isRequired]);
  return Object.entries(api.paths).flatMap(([path, operations]) =>
    Object.entries(operations).map(([method, { parameters = [], requestBody = {}, responses }]) => {
      const named = parameters.map(resolved).filter((parameter) => parameter.in !== "path");
      const request = [
        ...named.map((one) => [`${one.in} ${one.name}`, typeOf(one.schema), one.required]),
        ...bodiesOf(requestBody, requestBody.required && Object.keys(requestBody.content).length === 1),
      ];
      const answers = Object.entries(responses).map(([status, one]) => [status, objectOf(bodiesOf(one, true)), true]);
      const name = `${method.toUpperCase()} ${path.replaceAll(/\{.*?\}/g, "{}")}`;
      return `"${name}"(request: ${objectOf(request)}): ${objectOf(answers)};`;
    }),
  );
}

function objectOf(members) {
  return `{ ${members.map(([key, type, isRequired]) => `"${key}"${isRequired ? "" : "?"}: ${type};`).join(" ")} }`;
}
