/** Serves 0.4, which names the successor of a replaced peer only in the revocation's reason. Also runs in a browser. */

const PREFIX = "replaced by a new host with the name ";

/** The reason for revoking a peer that is replaced. Do not reword it: a 0.4 CLI finds the successor by this sentence. */
export function reasonForReplacing(name: string): string {
  return `${PREFIX}${name}`;
}

/** Returns the successor's name from the reason of a revocation without `successor_name`. */
export function successorNameIn(reason: string | undefined): string | undefined {
  return reason?.startsWith(PREFIX) ? reason.slice(PREFIX.length) : undefined;
}
