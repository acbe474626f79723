/** Tillered Arctic names these topics in the singular. */
const SINGULAR = ["peer", "service", "route", "credential", "network", "device"];

/** The command line with its topic in the plural, also after `help`. */
export function withPluralTopic(argv: readonly string[]): string[] {
  const topicAt = argv[0] === "help" ? 1 : 0;
  return argv.map((word, at) => (at === topicAt && SINGULAR.includes(word) ? `${word}s` : word));
}
