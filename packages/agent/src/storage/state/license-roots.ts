import { readFileSync, statSync } from "node:fs";
import { complaintOfLicenseRoot, type LicenseRoot, parseJson } from "@arctic/core";
import { messageOf } from "@arctic/core/internal/base";
import { textFromFile } from "@arctic/core/readers";

/**
 * Loads the roots that may sign licenses: a JSON array of `{key_id, public_key, customer_id?}`. Returns an empty list
 * without a path. Throws an Error that names the file and says what to do.
 */
export function loadLicenseRoots(path: string | undefined): readonly LicenseRoot[] {
  if (path === undefined) return [];
  checkOwner(path);
  let value: unknown;
  try {
    const text = textFromFile(readFileSync(path));
    value = parseJson(text.ok ? text.value : "");
  } catch (error) {
    throw new Error(`${path} is not JSON: ${messageOf(error)}`);
  }
  if (!Array.isArray(value) || value.length === 0) throw new Error(`${path} is not a list of license roots`);
  for (const [index, root] of value.entries()) {
    const complaint = complaintOfLicenseRoot(root);
    if (complaint !== undefined) throw new Error(`${path} is not a list of license roots: ${index}: ${complaint}`);
  }
  return value;
}

/**
 * Checks the file's owner and mode. The roots decide which peers can join, so the file must belong to the superuser or
 * the agent's user, and must not be world-writable. A group-writable file is accepted, because existing installations
 * may have copied the file under umask 002. The file's directory is not checked.
 */
function checkOwner(path: string): void {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found === undefined) throw new Error(`ARCTIC_LICENSE_ROOTS: there is no file at ${path}`);
  if (found.uid !== 0 && found.uid !== process.getuid?.())
    throw new Error(`${path} must belong to root or to the agent's user`);
  if ((found.mode & 0o002) !== 0) throw new Error(`every user can write ${path}: run chmod 644 ${path}`);
}
