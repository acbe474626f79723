/** Serves agents of 0.3 to 0.5, which know no descriptions, no names and no rules that expire. */
import { EXIT, Failure } from "../host/failure.ts";

interface RuleEnds {
  readonly name: string;
  readonly expires_at?: string | undefined;
}

/** The sections of a compose file that have such fields. */
interface Sections {
  readonly networks?: readonly object[] | undefined;
  readonly devices?: readonly object[] | undefined;
  readonly access?: readonly RuleEnds[] | undefined;
}

export function withoutDescriptions<T extends Sections>(file: T): T {
  const plain = (items?: readonly object[]) => items?.map((item) => ({ ...item, description: undefined }));
  return { ...file, networks: plain(file.networks), devices: plain(file.devices), access: plain(file.access) };
}

/** Returns the part of a file that such an agent shows once it has all of the file's records. */
export function asOldAgentSees<T extends Sections>(file: T): T {
  const withoutNames = {
    ...file,
    names: undefined,
    domains: undefined,
    cluster_domain: undefined,
    sign_in: undefined,
    blocks: undefined,
  };
  return withoutDescriptions({
    ...withoutNames,
    access: file.access?.filter(({ expires_at }) => expires_at === undefined),
  });
}

/** Throws a Failure if a rule expires. The agent would refuse that rule only after it has stored the earlier changes. */
export function requireNoExpiry(rules: readonly RuleEnds[], agent: string): void {
  const expiring = rules.find(({ expires_at }) => expires_at !== undefined);
  if (expiring === undefined) return;
  const message = `the rule ${expiring.name} has expires_at, and the agent of ${agent} is too old to know that field.`;
  throw new Failure(EXIT.general, "INVALID_REQUEST", message, {
    next: "Nothing was changed. Upgrade Arctic there, or name an upgraded agent with --url.",
  });
}

/** The Failure for a change to names that would go to such an agent. */
export function namesUnknownTo(agent: string): Failure {
  return new Failure(EXIT.general, "PEER_OUTDATED", `the agent of ${agent} is too old for names and domains.`, {
    next: "Upgrade Arctic there, or name an upgraded agent with --url.",
  });
}
