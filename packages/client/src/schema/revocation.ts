/** Revoked device keys, and conflicts between concurrent edits. */
import * as z from "zod";
import { clientId, instant, nextCursor, pageQuery } from "./common/fields.ts";
import { base, type Operation } from "./common/operation.ts";

export const revokedKeySchema = z.object({
  /** base64url. */
  public_key: z.string(),
  /** The name of the device that had the key. */
  device: z.string(),
  revoked_at: instant,
  revoked_by: clientId,
  revoked_by_name: z.string().optional(),
});
export type RevokedKey = z.infer<typeof revokedKeySchema>;

/** The fields that an operator has signed. Absent in a deletion. */
const value = z.record(z.string(), z.unknown()).optional();

const versionSchema = z.object({
  value,
  changed_at: instant,
  changed_by: clientId,
  changed_by_name: z.string().optional(),
});

const conflictSchema = z.object({
  /** Such as `rule:web`. */
  subject: z.string(),
  /** `device`, `rule`, `network`, `approval` or `setting`. */
  type: z.string(),
  name: z.string(),
  kept: versionSchema,
  discarded: z.array(versionSchema),
});
export type Conflict = z.infer<typeof conflictSchema>;

/** The CLI reads these lists before it removes access, so every license state allows them. */
const list = {
  ...base,
  method: "GET",
  access: "access.read",
  license: "exempt",
  query: z.strictObject(pageQuery),
} as const;

export const revocationOperations = {
  listRevokedKeys: {
    ...list,
    path: "/v1/access/revoked-keys",
    summary: "The keys of deleted devices, and the keys that were replaced",
    reply: z.object({ revoked_keys: z.array(revokedKeySchema), next_cursor: nextCursor }),
  },
  listConflicts: {
    ...list,
    path: "/v1/access/conflicts",
    summary: "The changes that were discarded for a concurrent change",
    reply: z.object({ conflicts: z.array(conflictSchema), next_cursor: nextCursor }),
  },
  dismissConflict: {
    ...base,
    method: "POST",
    path: "/v1/access/conflicts/dismiss",
    access: "any_token",
    effect: "write",
    summary: "Signs a conflict's kept value again. Needs access.write, or services.write for an approval",
    body: z.strictObject({ subject: z.string().max(128), value }),
    reply: undefined,
    status: 204,
  },
} as const satisfies Record<string, Operation>;
