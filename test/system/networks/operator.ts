/** The ways in which an operator brings a cluster from one state to the next. Each must lead to the same traffic. */
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parse, stringify } from "yaml";
import type { Cluster } from "./cluster.ts";
import type { Lockout, Owner } from "./devices/owner.ts";
import type { Tunnels } from "./devices/tunnels.ts";
import { commandsBetween, OWNER } from "./model/commands.ts";
import { withServerNames } from "./model/names.ts";
import { isResolved, type Rule, type State } from "./model/state.ts";

/**
 * `commands`: one command for each change. `file`: one `compose apply` makes all changes to the rules. `expiry`: rules
 * expire instead of being deleted.
 */
export type Manner = (typeof MANNERS)[number];
export const MANNERS = ["commands", "file", "expiry"] as const;

const LOCKOUTS: Record<Manner, Lockout> = { commands: "deleted", file: "blocked", expiry: "account disabled" };

export interface Operator {
  /** @param mayRetry true if a command may not yet reach a gateway that has just returned */
  change(before: State, after: State, manner: Manner, mayRetry: boolean): Promise<void>;
}

export function operatorOf(cluster: Cluster, tunnels: Tunnels, folder: string, owner?: Owner): Operator {
  const withPhoneName = (text: string): string => text.replaceAll(/\bphone\b/g, owner?.phoneName ?? "phone");
  let expired: readonly Rule[] = [];

  const applyRules = async (rules: readonly Rule[]) => {
    const { stdout } = await cluster.run("compose export");
    const access = rules.map(({ isProxied, ports, ...rule }) => ({
      ...rule,
      from: rule.from.map(withPhoneName),
      to: rule.to.map(withPhoneName),
      ports: ports.split(","),
      proxy: isProxied,
    }));
    writeFileSync(`${folder}/cluster.yaml`, stringify({ ...parse(stdout), access }));
    await cluster.arctic(`compose apply ${folder}/cluster.yaml --prune --yes`);
  };

  return {
    change: async (before, after, manner, mayRetry) => {
      const command = (line: string): Promise<string> => {
        const retry = (error: Error) =>
          mayRetry ? sleep(5_000).then(() => cluster.arctic(line)) : Promise.reject(error);
        return cluster.arctic(line).catch(retry);
      };
      const run = async (lines: readonly string[]) => {
        for (const line of lines) {
          if (owner !== undefined && line === OWNER.signsIn) tunnels.keep("phone", await owner.signIn());
          else if (owner !== undefined && line === OWNER.leaves) await owner.lockOut(LOCKOUTS[manner], command);
          else tunnels.note(line, await command(withPhoneName(line)));
        }
      };
      await run(expired.map(({ name }) => `access delete ${name} --yes`));
      const lasting = before.rules.filter((rule) => isResolved(after, rule));
      const gone = lasting.filter(({ name }) => !after.rules.some((rule) => rule.name === name));
      expired = manner === "expiry" ? gone : [];
      const usesFile = manner === "file" && commandsBetween(before, after).length > 0;
      await run(commandsBetween(before, { ...after, rules: usesFile ? lasting : [...after.rules, ...expired] }));
      await run(expired.map(({ name }) => `access update ${name} --expires 3s`));
      if (usesFile) await applyRules(after.rules.map((rule) => withServerNames(after, rule)));
    },
  };
}
