import { localMomentReader } from "@arctic/client/portable";
import {
  complaintOfLicense,
  issueLicense,
  type License,
  type LicenseTerms,
  licenseStateAt,
  nobleCrypto,
} from "@arctic/core";
import { foldedWord } from "@arctic/core/readers";
import { usageFailure, valueFrom } from "../host/failure.ts";
import { readText } from "../host/files.ts";
import { expiryText, limitText, NEVER_EXPIRES } from "../view/format.ts";
import { fields } from "../view/table.ts";
import { jsonOf, type RootKey } from "./root-key.ts";

/** Reads a license. The signature is not verified. */
export function readLicense(path: string): License {
  const document = jsonOf(readText(path, "the license"), path);
  const complaint = complaintOfLicense(document);
  if (complaint === undefined) return document as License;
  throw usageFailure(`${path} is not a license (${complaint}).`, "To create one, see arctic license issue --help");
}

/** Signs a license. Throws a usage failure if agents would not accept this root for the customer. */
export function signLicense(key: RootKey, terms: LicenseTerms): License {
  const { customer_id, key_id } = key.root;
  if (customer_id !== undefined && customer_id !== terms.customer_id) {
    throw usageFailure(
      `the license root ${key_id} signs for ${customer_id} only, not for ${terms.customer_id}.`,
      "To create a root for all customers: arctic license keygen --out FILE --roots FILE --any-customer",
    );
  }
  try {
    return issueLicense(nobleCrypto, { keyId: key_id, secretKey: key.secretKey }, terms);
  } catch (error) {
    if (error instanceof TypeError) throw usageFailure(`${error.message}.`);
    throw error;
  }
}

export function licenseText(license: License): string {
  return `${JSON.stringify(license, null, 2)}\n`;
}

/** Parses `never`, or a future moment such as `365d` or `2030-01-31`. */
export function expiryFrom(text: string, now: number): string {
  if (foldedWord(text) === "never") return NEVER_EXPIRES;
  const readExpiry = localMomentReader("expiry", () => now);
  const time = valueFrom("--expires", text, readExpiry);
  if (Date.parse(time) <= now) throw usageFailure(`--expires ${text} is in the past.`);
  return time;
}

export function licenseFields(license: License, now: number): string {
  return fields([
    ["license", license.license_id],
    ["customer", license.customer_id],
    ["state", licenseStateAt(license, now)],
    ["expires", expiryText(license.expires_at, now)],
    ["issued", license.issued_at],
    ["nodes", limitText(license.max_nodes)],
    ["services", limitText(license.max_services)],
    ["features", license.features.join(", ")],
    ["replaces", license.replaces.join(", ")],
    ["operator", license.operator?.client_id],
    ["former operators", license.former_operators?.map(({ client_id }) => client_id).join(", ")],
    ["revokes", license.ends?.map(endText).join(", ")],
    ["signed by", license.key_id],
  ]);
}

function endText({
  id,
  decisions_until,
  removals_until = decisions_until,
}: NonNullable<License["ends"]>[number]): string {
  if (decisions_until === undefined) return id;
  const removals = removals_until === decisions_until ? "" : ` and its removals until ${removals_until}`;
  return `${id} (its decisions until ${decisions_until}${removals} stay)`;
}
