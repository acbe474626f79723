/** Reads the revocations of 0.4, which name the successor of a replaced peer only in their reason. */

/** Returns the successor's name from the reason of a revocation without `successor_name`. */
export function successorNameIn(reason: string | undefined): string | undefined {
  return /^replaced by a new host with the name (.*)$/s.exec(reason ?? "")?.[1];
}
