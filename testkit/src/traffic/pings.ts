const SCRIPT = `
  count=$1; shift; replies=0
  while [ $replies -lt $count ] && ping -n -c 1 -W 5 "$@"; do replies=$((replies + 1)); done
  echo "$replies received"
`;

/**
 * Returns a command that sends each echo request after the previous reply, and waits five seconds for each reply. Its last
 * line has the number of replies. `ping -l` is no substitute: if the first packets of an ICMP flow arrive in one batch,
 * conntrack keeps only one of them (`insert_failed`). Linux 6.18 resolves such a clash for UDP, but not for ICMP.
 */
export function pingsInTurn(count: number, ...pingArguments: readonly string[]): string[] {
  return ["sh", "-c", SCRIPT, "sh", String(count), ...pingArguments];
}
