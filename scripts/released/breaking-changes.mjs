// Finds the breaking changes between two API surfaces (see surface.mjs). The compiler resolves the types, but its
// assignability check is unsuitable here: it rejects a new member of a union, and accepts the loss of an optional
// field.
import { join } from "node:path";
import ts from "typescript";
import { root } from "../support/pinned-node.mjs";

/** Every comparison needs the same declarations of Node and of other libraries, which are most of the work. */
const libraryFileByPath = new Map();

/** Returns one line for each breaking change. An addition is breaking only if a caller now has to supply it. */
export function breakingChanges(released, present) {
  const folders = [join(root, "surface", "released"), join(root, "surface", "present")];
  const texts = new Map(
    [released, present].flatMap((files, at) => [...files].map(([name, text]) => [join(folders[at], name), text])),
  );
  const indexes = folders.map((folder) => join(folder, "index.d.ts"));
  const options = { strict: true, target: "esnext", module: "preserve", types: ["node"], noEmit: true };
  const { options: parsed } = ts.convertCompilerOptionsFromJson(options, root);
  const host = ts.createCompilerHost(parsed);
  host.readFile = (path) => texts.get(path) ?? ts.sys.readFile(path);
  host.fileExists = (path) => texts.has(path) || ts.sys.fileExists(path);
  const parse = host.getSourceFile;
  host.getSourceFile = (path, ...rest) => {
    if (texts.has(path)) return parse(path, ...rest);
    if (!libraryFileByPath.has(path)) libraryFileByPath.set(path, parse(path, ...rest));
    return libraryFileByPath.get(path);
  };
  host.directoryExists = undefined;
  host.getCurrentDirectory = () => root;
  const program = ts.createProgram(indexes, parsed, host);
  const checker = program.getTypeChecker();
  const [before, after] = indexes.map((path) => checker.getSymbolAtLocation(program.getSourceFile(path)));
  const isOurs = (type) =>
    type.objectFlags & ts.ObjectFlags.Mapped ||
    (type.symbol?.declarations ?? []).every((one) => texts.has(one.getSourceFile().fileName));
  return [...new Set(new Comparison(checker, isOurs).modules(before, after))].sort();
}

const OPPOSITE = { given: "taken", taken: "given", either: "either" };
const { TypeFlags, SymbolFlags } = ts;

/**
 * Compares two surfaces. Each method returns the breaking changes ("losses") at or below a declaration. `flow` is the
 * value's direction: `given` to the user's program, or `taken` from it.
 */
class Comparison {
  #checker;
  #isOurs;
  #lossesByPair = new Map();

  constructor(checker, isOurs) {
    this.#checker = checker;
    this.#isOurs = isOurs;
  }

  modules(before, after) {
    const checker = this.#checker;
    const target = (symbol) => (symbol.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol);
    const present = new Map(checker.getExportsOfModule(after).map((symbol) => [symbol.name, target(symbol)]));
    return checker.getExportsOfModule(before).flatMap((exported) => {
      const was = target(exported);
      const is = present.get(exported.name);
      const below = (losses) => losses.map((loss) => exported.name + loss);
      if (is === undefined) return below([": is gone"]);
      if (was.flags & SymbolFlags.ValueModule) return below(this.modules(was, is).map((loss) => ` ${loss}`));
      if (was.flags & SymbolFlags.Value)
        return below(this.#types(checker.getTypeOfSymbol(was), checker.getTypeOfSymbol(is), "given"));
      return below(this.#types(checker.getDeclaredTypeOfSymbol(was), checker.getDeclaredTypeOfSymbol(is), "either"));
    });
  }

  /** Compares two types. In recursive types, a pair that is already being compared counts as unchanged. */
  #types(was, is, flow) {
    const key = `${was.id} ${is.id} ${flow}`;
    if (!this.#lossesByPair.has(key)) {
      this.#lossesByPair.set(key, []);
      this.#lossesByPair.set(key, was === is ? [] : this.#unions(was, is, flow));
    }
    return this.#lossesByPair.get(key);
  }

  /** Each member of a released union must be compatible with a member of the current union. */
  #unions(was, is, flow) {
    const [before, after] = [was, is].map((type) => (type.isUnion() ? type.types : [type]));
    const isAbsent = (type) => type.flags & (TypeFlags.Undefined | TypeFlags.Null);
    const isOpen = was.flags & (TypeFlags.Any | TypeFlags.Unknown | TypeFlags.Void);
    if (flow !== "taken" && isOpen) return [];
    if (flow === "given" && after.some(isAbsent) && !before.some(isAbsent)) return [": may now be absent"];
    return before.flatMap((member) => {
      if (flow !== "taken" && isAbsent(member)) return [];
      const tag = this.#tagOf(member);
      const rivals = after.filter((other) => tag === undefined || (this.#tagOf(other) ?? tag) === tag);
      const present = rivals.filter((other) => isAbsent(member) || !isAbsent(other));
      const losses = fewest(present.map((other) => this.#members(member, other, flow))) ?? [": is gone"];
      return losses.map((loss) => (tag === undefined || before.length === 1 ? loss : `<${tag}>${loss}`));
    });
  }

  #tagOf(type) {
    const tag = type.getProperty("type") ?? type.getProperty("ok");
    const value = tag && this.#checker.getTypeOfSymbol(tag);
    return value?.flags & TypeFlags.Literal ? this.#checker.typeToString(value).replaceAll('"', "") : undefined;
  }

  #members(was, is, flow) {
    const checker = this.#checker;
    const changed = [`: no longer ${flow === "taken" ? "takes" : "has"} ${checker.typeToString(was)}`];
    if ((was.flags | is.flags) & TypeFlags.InstantiableNonPrimitive) return [];
    if (isGenericKey(was) && checker.typeToString(was) === checker.typeToString(is)) return [];
    if (![was, is].every((type) => type.flags & (TypeFlags.Object | TypeFlags.Intersection))) {
      // The value of a constant may change.
      const [narrow, wide] = flow === "given" && !was.isStringLiteral() ? [is, widened(checker, was)] : [was, is];
      return checker.isTypeAssignableTo(narrow, wide) ? [] : changed;
    }
    if (checker.isArrayLikeType(was) && checker.isArrayLikeType(is))
      return this.#types(was.getNumberIndexType(), is.getNumberIndexType(), flow).map((loss) => `[]${loss}`);
    if (this.#isOurs(was)) return [...this.#properties(was, is, flow), ...this.#signatures(was, is, flow)];
    // For a library's type, such as a promise or a schema, only the first type argument is ours.
    if (was.symbol !== is.symbol) return checker.isTypeAssignableTo(is, was) ? [] : changed;
    const [before, after] = [was, is].map((type) => type.resolvedTypeArguments ?? checker.getTypeArguments(type));
    return before?.[0] && after?.[0] && !was.getProperty("_zod") ? this.#types(before[0], after[0], flow) : [];
  }

  #properties(was, is, flow) {
    const checker = this.#checker;
    const isPublic = ({ name }) => !name.startsWith("#") && name !== "prototype";
    const added = is.getProperties().filter((one) => isPublic(one) && was.getProperty(one.name) === undefined);
    // New class members are not breaking, because a program gets its instances from our constructor.
    const demanded =
      flow === "taken" && !was.isClass() ? added.filter(({ flags }) => !(flags & SymbolFlags.Optional)) : [];
    const [before, after] = [was, is].map((type) => type.getStringIndexType());
    const kept = was.getProperties().filter(isPublic);
    return [
      ...demanded.map(({ name }) => `.${name}: is new and required`),
      ...(before && after ? this.#types(before, after, flow).map((loss) => `[]${loss}`) : []),
      ...kept.flatMap((property) => {
        const other = is.getProperties().find(({ name }) => name === property.name);
        if (other === undefined) return [`.${property.name}: is gone`];
        const losses = this.#types(checker.getTypeOfSymbol(property), checker.getTypeOfSymbol(other), flow);
        return losses.map((loss) => `.${property.name}${loss}`);
      }),
    ];
  }

  /** Each released overload must be compatible with a current overload. */
  #signatures(was, is, flow) {
    return [ts.SignatureKind.Call, ts.SignatureKind.Construct].flatMap((kind) => {
      const [before, after] = [was, is].map((type) => this.#checker.getSignaturesOfType(type, kind));
      const lossesOf = (one) => fewest(after.map((other) => this.#signature(one, other, flow)));
      return before.flatMap((one) => lossesOf(one) ?? [": can no longer be called"]);
    });
  }

  #signature(was, is, flow) {
    const checker = this.#checker;
    const arguments_ = was.parameters.flatMap((parameter, at) => {
      const other = is.parameters[at];
      if (other === undefined) return flow === "taken" ? [] : [`(${parameter.name}): is gone`];
      const losses = this.#types(checker.getTypeOfSymbol(parameter), checker.getTypeOfSymbol(other), OPPOSITE[flow]);
      return losses.map((loss) => `(${parameter.name})${loss}`);
    });
    const demanded = flow !== "taken" && is.minArgumentCount > was.minArgumentCount ? ["(): needs more arguments"] : [];
    const result = this.#types(was.getReturnType(), is.getReturnType(), flow).map((loss) => `()${loss}`);
    return [...arguments_, ...demanded, ...result];
  }
}

/** True for a type such as `keyof T & string`. The compiler treats the `T` of each surface as another type. */
function isGenericKey(type) {
  return type.isIntersection() && type.types.some(({ flags }) => flags & TypeFlags.Index);
}

function widened(checker, type) {
  return type.isNumberLiteral() ? checker.getNumberType() : type;
}

function fewest(lists) {
  return lists.toSorted((a, b) => a.length - b.length)[0];
}
