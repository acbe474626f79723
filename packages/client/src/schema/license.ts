import { complaintOfLicense, type License } from "@arctic/core";
import * as z from "zod";
import { queryFlag } from "./common/fields.ts";

export const licenseStateSchema = z.enum(["valid", "warning", "grace", "read_only", "suspended"]);

const licenseSchema = z
  .custom<License>()
  .check((context) => {
    const complaint = complaintOfLicense(context.value);
    if (complaint !== undefined) context.issues.push({ code: "custom", input: context.value, message: complaint });
  })
  .meta({ type: "object" });

export const licenseReplySchema = z.object({
  /** The signed document. */
  license: licenseSchema,
  state: licenseStateSchema,
  /** Whole days until `expires_at`; negative once it has passed. */
  days_left: z.int(),
  /** SHA-256 of the document, base64url. */
  hash: z.string(),
});
export type LicenseReply = z.infer<typeof licenseReplySchema>;

const document = z.record(z.string(), z.unknown()).refine((fields) => Object.keys(fields).length > 0, "no license");
/** The license document, alone or in the field `license`. The handler validates it. */
export const putLicenseSchema = z.union([z.strictObject({ license: document }), document]);

/**
 * If a revoked credential leaves credentials that it has created, or devices that it has added or re-keyed, the agent answers
 * `CONFLICT` and lists them in `details.remaining_access`, unless these flags keep them.
 */
export const keepQuery = { keep_created: queryFlag.optional(), keep_devices: queryFlag.optional() };

/**
 * If the license would bring removed access back, the agent answers `CONFLICT` and lists that access in
 * `details.restored_access`, unless `restore_access` is true.
 */
export const putLicenseQuery = z.strictObject({ restore_access: queryFlag.optional(), ...keepQuery });
