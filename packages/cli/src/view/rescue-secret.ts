/** Saves a new secret that a command cannot deliver in the usual way, because the cluster may already rely on it. */
import { randomBytes } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { environmentOf } from "../host/environment.ts";
import { writeNew } from "../host/files.ts";
import { say } from "./output.ts";

/**
 * Writes the text to a new private file, and returns a sentence that names the file. If no directory is writable,
 * prints the text to stdout.
 */
export function rescueSecret(text: string): string {
  for (const folder of [environmentOf().home, tmpdir()]) {
    const path = join(folder, `arctic-secret-${randomBytes(4).toString("hex")}.txt`);
    try {
      writeNew(path, text, 0o600, "the secret");
      return `The new secret is saved in ${path}.`;
    } catch {
      // Try the next directory, which may be on another disk.
    }
  }
  process.stdout.write(text);
  return "No file could be written, so the new secret was sent to stdout.";
}

/** Calls `print`, and saves the secret to a file if stdout fails, for example on a closed pipe or a full disk. */
export function printOrRescue(secret: string, print: () => void): void {
  const rescue = () => say(`Cannot write to stdout. ${rescueSecret(secret)}`);
  process.stdout.prependOnceListener("error", rescue);
  print();
  process.stdout.write("", (error) => {
    if (!error) process.stdout.off("error", rescue);
  });
}

/** Formats a credential's id and secret as they appear in the configuration. */
export function clientSecretText(client: { readonly client_id: string; readonly client_secret: string }): string {
  return `client_id: ${client.client_id}\nclient_secret: ${client.client_secret}\n`;
}
