/** The record of a release: its text, and how a later checkout breaks it. */

const PROGRAM_MARK = "//// ";

/** The first line is the version. Each shown name follows with a tab and its traits, and then each program. */
export function textOfRecord(version, names, programs) {
  const shown = traitsByName(names.filter(({ isShown }) => isShown));
  const lines = [...shown].map(([name, traits]) => `${name}\t${[...traits].join(" ")}`.trim()).sort();
  const texts = [...programs].map(([name, text]) => `${PROGRAM_MARK}${name}\n${text}`);
  return [`${[version, ...lines].join("\n")}\n`, ...texts].join("");
}

export function recordFrom(text) {
  const [head, ...programs] = text.split(PROGRAM_MARK);
  const [version, ...lines] = head.trimEnd().split("\n");
  const names = lines.map((line) => {
    const [name, traits] = line.split("\t");
    return { name, traits: traits?.split(" ") ?? [] };
  });
  return { version, names, programs: new Map(programs.map((part) => part.split(/\n(.*)/s, 2))) };
}

/**
 * Returns a line for each break that the changelog does not list.
 * @param names this checkout's names
 * @param errors the compiler's errors in the record's programs
 */
export function unlistedBreaks(record, names, errors, changelog) {
  const entries = breakingEntries(changelog, record.version);
  const ofNames = breaksOf(traitsByName(record.names), traitsByName(names)).flatMap(([name, what]) => {
    const spans = spansFor(name);
    if (entries.some((entry) => spans.every((span) => entry.includes(span)))) return [];
    return `${name} ${what}. To list it, name ${spans.map((span) => `\`${span}\``).join(" and ")}.`;
  });
  const ofPrograms = errors.flatMap(({ program, code, message }) => {
    const words = `${code} ${message}`.match(/[\w@/]+/g);
    if (entries.flat().some((span) => words.includes(span) && !span.startsWith("@"))) return [];
    return `${program}: ${code}\n  ${message} To list it, name the function or field.`;
  });
  return [...ofNames, ...ofPrograms];
}

/** Returns the code spans of each entry under "Breaking changes", in the sections above the recorded version. */
function breakingEntries(changelog, version) {
  const [later] = changelog.split(`\n## ${version} `);
  const sections = later.split(/^#+ /m).filter((section) => section.startsWith("Breaking changes\n"));
  const entries = sections.flatMap((section) => section.split(/^- /m).slice(1));
  return entries.map((entry) => [...entry.matchAll(/`([^`]+)`/g)].map(([, span]) => span));
}

/** Returns pairs of a name and its break. The parts of a name that is gone, or new, do not count. */
function breaksOf(released, present) {
  const lost = [...released].flatMap(([name, traits]) => {
    const now = present.get(name);
    if (now === undefined) return present.has(parentOf(name)) || parentOf(name) === name ? [[name, "is gone"]] : [];
    const missing = [...traits].filter((trait) => trait !== "required" && !now.has(trait));
    return missing.length === 0 ? [] : [[name, `has changed, and was: ${missing.join(" ")}`]];
  });
  const demanded = [...present].flatMap(([name, traits]) =>
    traits.has("required") && !released.has(name) && released.has(parentOf(name))
      ? [[name, "is new and required"]]
      : [],
  );
  return [...lost, ...demanded];
}

/** Returns the name without its last step. An owner is its own parent. */
function parentOf(name) {
  const [owner, part = ""] = name.split(": ");
  const above = part.replace(/(\[\]|\.?[^.[\]]+)$/, "");
  return above === "" ? owner : `${owner}: ${above}`;
}

/** Returns what a reader of the changelog searches for: the owner, and the last word of the part. */
function spansFor(name) {
  const [owner, part = ""] = name.split(": ");
  const word = part.match(/[A-Za-z-][\w-]*/g)?.at(-1);
  return word === undefined ? [owner] : [owner, word];
}

/** A name occurs several times if several types, or several variants of a schema, have it. */
function traitsByName(names) {
  const merged = new Map();
  for (const { name, traits } of names) merged.set(name, new Set([...(merged.get(name) ?? []), ...traits]));
  return merged;
}
