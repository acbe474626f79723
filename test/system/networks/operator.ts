/** The ways in which an operator brings a cluster from one state to the next. Each must lead to the same traffic. */
import { writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { parse, stringify } from "yaml";
import type { Cluster } from "./cluster.ts";
import type { Lockout, Owner } from "./devices/owner.ts";
import type { Tunnels } from "./devices/tunnels.ts";
import { commandsBetween, OWNER, ruleInFile } from "./model/commands.ts";
import { isDevice } from "./model/layout.ts";
import { withServerNames } from "./model/names.ts";
import { isResolved, type Rule, type State } from "./model/state.ts";
import type { Preview } from "./previews.ts";

/**
 * `commands`: one command for each change. `file`: one `compose apply` makes all changes to the rules. `expiry`: rules
 * expire, and devices are suspended, instead of being deleted.
 */
export type Manner = (typeof MANNERS)[number];
export const MANNERS = ["commands", "file", "expiry"] as const;

const LOCKOUTS: Record<Manner, Lockout> = { commands: "deleted", file: "blocked", expiry: "account disabled" };

/** What the CLI has said about a step before it made the changes, and what it says about undoing them. */
export interface Previews {
  readonly ofChanges: readonly Preview[];
  /** Absent if a rollback would not restore the earlier state. */
  readonly ofRollback: Preview | undefined;
}

export interface Operator {
  /** @param mayRetry true if a command may not yet reach a gateway that has just returned */
  change(before: State, after: State, manner: Manner, mayRetry: boolean): Promise<Previews>;
}

export function operatorOf(cluster: Cluster, tunnels: Tunnels, folder: string, owner?: Owner): Operator {
  const withPhoneName = (text: string): string => text.replaceAll(/\bphone\b/g, owner?.phoneName ?? "phone");
  let expired: readonly Rule[] = [];
  let suspended: readonly string[] = [];
  const previewOf = async (line: string): Promise<Preview> => {
    const { stdout, stderr } = await cluster.run(`${line} --json`);
    const said = JSON.parse(stdout || "{}");
    const { opens, closes } = said.effects ?? said.access ?? said;
    if (opens === undefined) throw new Error(`arctic ${line} has printed no effects: ${stdout}${stderr}`);
    return { line, opens, closes };
  };

  const applyRules = async (rules: readonly Rule[]) => {
    const { stdout } = await cluster.run("compose export");
    const access = rules.map((rule) =>
      ruleInFile({
        ...rule,
        from: rule.from.map(withPhoneName),
        to: rule.to.map(withPhoneName),
        ...(rule.except && { except: rule.except.map(withPhoneName) }),
      }),
    );
    writeFileSync(`${folder}/cluster.yaml`, stringify({ ...parse(stdout), access }));
    const preview = await previewOf(`compose diff ${folder}/cluster.yaml --prune`);
    await cluster.arctic(`compose apply ${folder}/cluster.yaml --prune --yes --undo all`);
    return preview;
  };

  return {
    change: async (before, after, manner, mayRetry) => {
      const command = (line: string): Promise<string> => {
        const retry = (error: Error) =>
          mayRetry ? sleep(5_000).then(() => cluster.arctic(line)) : Promise.reject(error);
        return cluster.arctic(line).catch(retry);
      };
      const ofChanges: Preview[] = [];
      const run = async (lines: readonly string[]) => {
        for (const line of lines) {
          if (!mayRetry && /^(access|devices|names|networks) /.test(line))
            ofChanges.push(await previewOf(`${withPhoneName(line)} --dry-run`));
          if (owner !== undefined && line === OWNER.signsIn) tunnels.keep("phone", await owner.signIn());
          else if (owner !== undefined && line === OWNER.leaves) await owner.lockOut(LOCKOUTS[manner], command);
          else tunnels.note(line, await command(withPhoneName(line)));
        }
      };
      await run(expired.map(({ name }) => `access delete ${name} --yes`));
      await run(suspended.map((name) => `devices delete ${name} --yes`));
      const startedAt = new Date().toISOString();
      const lasting = before.rules.filter((rule) => isResolved(after, rule));
      const gone = lasting.filter(({ name }) => !after.rules.some((rule) => rule.name === name));
      expired = manner === "expiry" ? gone : [];
      const usesFile = manner === "file" && commandsBetween(before, after).length > 0;
      const lines = commandsBetween(before, { ...after, rules: usesFile ? lasting : [...after.rules, ...expired] });
      const lost = before.devices.filter((one) => isDevice(one) && lines.includes(`devices delete ${one.name} --yes`));
      suspended = manner === "expiry" ? lost.map(({ name }) => name) : [];
      await run(lines.map((line) => (manner === "expiry" ? line.replace(/^devices delete/, "devices suspend") : line)));
      // Setting an expiry changes nothing yet. The expiry itself must do what a deletion would.
      for (const { name } of expired) {
        ofChanges.push(await previewOf(`access delete ${name} --dry-run`));
        await run([`access update ${name} --expires ${name === expired.at(-1)?.name ? "3s" : "1s"}`]);
        if (name !== expired.at(-1)?.name) await sleep(1_100);
      }
      if (usesFile) ofChanges.push(await applyRules(after.rules.map((rule) => withServerNames(after, rule))));
      const canUndo =
        !mayRetry &&
        ofChanges.length > 0 &&
        expired.length === 0 &&
        !lines.some((line) => /^devices (delete|add)|owner/.test(line));
      return { ofChanges, ofRollback: canUndo ? await previewOf(`rollback --to ${startedAt} --dry-run`) : undefined };
    },
  };
}
