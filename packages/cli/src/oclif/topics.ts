/** Tillered Arctic names these topics in the singular. */
const SINGULAR = ["peer", "service", "route", "credential", "network", "device", "name"];

/**
 * Returns the arguments with the topic and the verb as the CLI names them, even if they follow `help`: `peer` becomes
 * `peers`, and `rules add` becomes `access allow`.
 */
export function withUsualNames(argv: readonly string[]): string[] {
  const words = [...argv];
  const at = argv[0] === "help" ? 1 : 0;
  const topic = argv[at] ?? "";
  if (SINGULAR.includes(topic)) words[at] = `${topic}s`;
  if (topic === "rule" || topic === "rules") words[at] = "access";
  if (words[at] === "access" && (argv[at + 1] === "add" || argv[at + 1] === "create")) words[at + 1] = "allow";
  if (words[at] === "credentials" && argv[at + 1] === "revoke") words[at + 1] = "delete";
  return words;
}
