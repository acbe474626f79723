/**
 * Tells the operator how a command has affected device files. The agent checks the files, and this module compares its
 * results before and after.
 */
import type { Client, Device } from "@arctic/client";
import { outdatedFileText, shortNames } from "@arctic/controlplane";
import { say } from "../view/output.ts";
import { oneLine } from "../view/table.ts";

export const NEW_FILE_ADVICE =
  "For a fresh file, run arctic devices update NAME with --new-file (the device keeps its key) or --new-key.";

/** Says how the devices whose files are not current get fresh files. */
export function newFileAdvice(devices: readonly Device[]): string[] {
  const stale = devices.filter(({ file_status }) => file_status !== undefined && file_status.state !== "current");
  return [
    ...(stale.some(({ person }) => person === undefined) ? [NEW_FILE_ADVICE] : []),
    ...(stale.some(({ person }) => person !== undefined)
      ? ["People get their fresh files from the sign-in page."]
      : []),
  ];
}

/**
 * Returns a function that warns about files with new problems since this call, unless the command has said so already.
 * A failed read never fails the command.
 * @param before the devices to watch, if the command has already read them
 */
export async function watchFiles(
  client: Client,
  before?: readonly Device[],
): Promise<(said: readonly string[]) => Promise<void>> {
  const watched = before ?? (await client.allDevicesWithEnrolled().catch(() => []));
  return async (said) => {
    if (watched.length === 0) return;
    const lines = await client.allDevicesWithEnrolled().then(
      (after) => fileChanges(watched, after),
      () => ["Warning: cannot tell whether device files are now outdated: see arctic devices list."],
    );
    for (const line of lines.map(oneLine)) if (!said.includes(line)) say(line);
  };
}

/** Returns one line for each new fault of a file, with the affected devices. */
export function fileChanges(before: readonly Device[], after: readonly Device[]): string[] {
  const earlierByName = new Map(before.map((device) => [device.name, device.file_status]));
  const watched = after.filter(({ name }) => earlierByName.has(name));
  const newFaults = (kind: "reasons" | "warnings") => {
    const found = watched.flatMap(({ name, file_status }) => {
      const known = earlierByName.get(name)?.[kind].map(({ message }) => message) ?? [];
      return (file_status?.[kind] ?? [])
        .filter(({ message }) => !known.includes(message))
        .map(({ message }) => ({ name, message }));
    });
    return [...Map.groupBy(found, ({ message }) => message)];
  };
  const unrecorded = watched.filter(({ name, file_status }) => {
    const earlier = earlierByName.get(name);
    return file_status?.state === "unrecorded" && earlier !== undefined && earlier.revision !== file_status.revision;
  });
  const outdated = [
    ...newFaults("reasons").map(([message, devices]) =>
      outdatedFileText(
        devices.map(({ name }) => name),
        message,
      ),
    ),
    ...(unrecorded.length === 0
      ? []
      : [`Warning: possibly outdated file for ${namesText(unrecorded)}: Arctic has no record of its content.`]),
  ];
  return [
    ...newFaults("warnings").map(([message, devices]) => `Warning: for ${namesText(devices)}, ${message}`),
    ...outdated,
    ...(outdated.length === 0 ? [] : newFileAdvice(watched)),
  ];
}

export function namesText(devices: readonly { readonly name: string }[]): string {
  return shortNames(devices.map(({ name }) => name));
}
