import { accessSync, constants, readFileSync, writeFileSync } from "node:fs";
import * as z from "zod";
import { HERE, type Within } from "./namespace.ts";

export interface DesiredSysctl {
  /** Below /proc/sys, with slashes. */
  readonly path: string;
  readonly value: string;
  /**
   * Whether the setting must be restored later. The settings of Arctic's own interfaces disappear with the interfaces.
   */
  readonly isForeign: boolean;
  /** A setting whose writing overwrites this setting, as `all/forwarding` overwrites an interface's `forwarding`. */
  readonly overwrittenBy?: string;
  readonly owner: string;
}

/** Kernel settings by their path below /proc/sys. */
export interface Sysctls {
  /** Undefined if this kernel or interface has no such setting. */
  read(path: string): Promise<string | undefined>;
  write(path: string, value: string): Promise<void>;
  /** Whether the network settings are on a read-only mount, as in a default container. */
  isReadOnly?(): boolean;
}

export function procSysctls(within: Within = HERE): Sysctls {
  return {
    read: async (path) => {
      try {
        // Read synchronously, because the kernel answers at once and there are hundreds of settings.
        return within(() => readFileSync(`/proc/sys/${path}`, "utf8")).trim();
      } catch (error) {
        if (isMissing(error)) return undefined;
        throw error;
      }
    },
    write: async (path, value) => within(() => writeFileSync(`/proc/sys/${path}`, `${value}\n`)),
    isReadOnly: () => {
      try {
        // Test below `net`, because LXC makes only that part writable.
        accessSync("/proc/sys/net/ipv4/ip_forward", constants.W_OK);
        return false;
      } catch (error) {
        return (error as NodeJS.ErrnoException).code === "EROFS";
      }
    },
  };
}

const journalEntrySchema = z.strictObject({
  before: z.string(),
  ours: z.string(),
  /** Another setting whose writing overwrites this setting, and the value that it had when this entry was made. */
  overwritten_by: z.strictObject({ path: z.string(), value: z.string() }).optional(),
});
/** The values of foreign settings before the data plane changed them, by path. Saved before the kernel is changed. */
export const sysctlJournalSchema = z.record(z.string(), journalEntrySchema);
export type SysctlJournal = z.infer<typeof sysctlJournalSchema>;

/** Whether a setting still has the value that the data plane wrote. If not, another program has taken it over. */
export async function isStillOurs(sysctls: Sysctls, path: string, entry: SysctlJournal[string]): Promise<boolean> {
  const { ours, overwritten_by: by } = entry;
  return (await sysctls.read(path)) === ours && (by === undefined || (await sysctls.read(by.path)) === by.value);
}

export interface SysctlFailure {
  readonly setting: DesiredSysctl;
  /** A command with which the user can write the setting. */
  readonly command: string;
}

/**
 * Writes the desired settings, and restores those that are no longer desired and still have the data plane's value. Calls
 * `save` with the journal before each change of the kernel.
 */
export async function applySysctls(
  sysctls: Sysctls,
  desired: readonly DesiredSysctl[],
  journal: SysctlJournal,
  save: (journal: SysctlJournal) => Promise<void>,
): Promise<{ journal: SysctlJournal; failures: SysctlFailure[] }> {
  const next: SysctlJournal = {};
  const wanted = new Map(desired.map((setting) => [setting.path, setting]));
  const restore: SysctlJournal = {};
  for (const [path, entry] of Object.entries(journal)) {
    const isOurs = await isStillOurs(sysctls, path, entry);
    const setting = wanted.get(path);
    if (isOurs && setting !== undefined) next[path] = { ...entry, ours: setting.value };
    else if (isOurs) restore[path] = entry;
  }
  const writes: DesiredSysctl[] = [];
  for (const setting of wanted.values()) {
    const current = await sysctls.read(setting.path);
    if (current === undefined || current === setting.value) continue;
    writes.push(setting);
    if (setting.isForeign) next[setting.path] ??= await entryFor(sysctls, setting, current);
  }
  const failures: SysctlFailure[] = [];
  await save({ ...next, ...restore });
  for (const [path, { before }] of Object.entries(restore)) await sysctls.write(path, before).catch(() => {});
  for (const setting of writes) {
    try {
      await sysctls.write(setting.path, setting.value);
    } catch {
      failures.push({ setting, command: commandFor(setting) });
      delete next[setting.path];
    }
  }
  await save(next);
  return { journal: next, failures };
}

async function entryFor(sysctls: Sysctls, setting: DesiredSysctl, before: string): Promise<SysctlJournal[string]> {
  const { value: ours, overwrittenBy: path } = setting;
  const value = path === undefined ? undefined : await sysctls.read(path);
  return { before, ours, ...(path === undefined || value === undefined ? {} : { overwritten_by: { path, value } }) };
}

export const commandFor = ({ path, value }: Pick<DesiredSysctl, "path" | "value">): string =>
  `sysctl -w ${path}=${value}`;

function isMissing(error: unknown): boolean {
  return error instanceof Error && "code" in error && (error.code === "ENOENT" || error.code === "ENOTDIR");
}
