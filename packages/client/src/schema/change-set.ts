/** Change sets: many changes to networks, devices and rules, which the agent stores together or not at all. */
import * as z from "zod";
import { clientId, instant, peerId } from "./common/fields.ts";
import type { Operation } from "./common/operation.ts";
import { policyName, read, write } from "./common/policy.ts";
import { deviceInputSchema, deviceOperations, deviceSettingsSchema, failoverOperations } from "./device.ts";
import { dnsName, domainInputSchema, nameOperations, serverInputSchema } from "./names.ts";
import { networkInputSchema } from "./network.ts";
import { ruleInputSchema } from "./rule.ts";
import { plannedServiceSchema } from "./service.ts";
import { blockInputSchema, delegationInputSchema, personId } from "./sign-in.ts";

/** The most changes in one set. */
export const MAX_CHANGES = 10_000;

/** A device can need a dozen records, and most changes need one or two. */
const MAX_RECORDS = 6 * MAX_CHANGES;
const MAX_CHANGE_CHARS = 32_768;
const MAX_BODY_BYTES = 16 * 1024 * 1024;
const MAX_JOINING = 1_000;

const conditions = {
  /** The change applies only if the item still has this entity tag. */
  if_match: z.string().max(200).optional(),
  /** The change applies only if it creates the item. Another change of the set may free the name. */
  if_new: z.boolean().optional(),
};

/** Creates or replaces the item with this name. The value `null` deletes the item. */
function changeOf<const Type extends string, Value extends z.ZodType>(type: Type, value: Value) {
  return z.strictObject({ type: z.literal(type), name: policyName, value: value.nullable(), ...conditions });
}

export const policyChangeSchema = z.discriminatedUnion("type", [
  changeOf("network", networkInputSchema),
  changeOf("device", deviceInputSchema).extend({
    /** Whether to accept a revoked key, and the rules that name a deleted device with this name. Default: false. */
    reinstate: z.boolean().optional(),
    /** The file that another cluster has issued to the device. */
    issued_file: deviceOperations.recordDeviceFile.body.optional(),
  }),
  /** Revokes the key of an enrolled device, or of a device in another cluster. `name` is that device. */
  z.strictObject({
    type: z.literal("revoked_key"),
    name: policyName,
    value: deviceInputSchema.pick({ public_key: true }),
  }),
  /** Suspends the device with this name. The value `null` resumes it. `public_key` names a device of another cluster. */
  z.strictObject({
    type: z.literal("suspension"),
    name: policyName,
    value: deviceInputSchema.pick({ public_key: true }).partial().nullable(),
  }),
  changeOf("rule", ruleInputSchema).extend({
    /** The names in the rule that are new groups without members. The agent refuses any other unknown name. */
    empty_groups: z.array(policyName).optional(),
  }),
  changeOf("server", serverInputSchema).extend({ name: dnsName }),
  changeOf("domain", domainInputSchema).extend({ name: dnsName }),
  z.strictObject({
    type: z.literal("cluster_domain"),
    value: nameOperations.putClusterDomain.body,
    if_match: conditions.if_match,
  }),
  z.strictObject({ type: z.literal("delegation"), value: delegationInputSchema.nullable(), ...conditions }),
  /** `name` is a person's id. */
  z.strictObject({ type: z.literal("block"), name: personId, value: blockInputSchema.nullable() }),
  changeOf("failover", failoverOperations.putFailover.body).extend({
    /** Whether to proceed even if a gateway's existing devices would need new files. Default: false. */
    force: z.boolean().optional(),
  }),
  z.strictObject({ type: z.literal("device_defaults"), value: deviceSettingsSchema, ...conditions }),
  z.strictObject({ type: z.literal("device_range"), value: deviceOperations.putDeviceRange.body.nullable() }),
]);
export type PolicyChange = z.infer<typeof policyChangeSchema>;

/** Ends a list after its first invalid change, because describing every mistake in a large body would take minutes. */
function untilFirstRefusal(given: unknown, context: z.RefinementCtx): unknown {
  if (!Array.isArray(given)) return given;
  const refuse = (message: string, path: number[]) => {
    context.addIssue({ code: "custom", message, path, continue: false });
    return z.NEVER;
  };
  if (given.length > MAX_CHANGES) return refuse(`has more than ${MAX_CHANGES} changes: apply them in several sets`, []);
  for (const [at, change] of given.entries()) {
    if (JSON.stringify(change ?? null).length > MAX_CHANGE_CHARS) return refuse("is too large for one change", [at]);
    if (!policyChangeSchema.safeParse(change).success) return given.slice(0, at + 1);
  }
  return given;
}

/** The order of the changes does not matter. */
export const policyChangesSchema = z.preprocess(untilFirstRefusal, z.array(policyChangeSchema).max(MAX_CHANGES));

const undoneChangeSchema = z.object({
  /** The change's id in the history. */
  id: z.string().optional(),
  /** The id of the command that made the change. */
  batch_id: z.string().optional(),
  summary: z.string().optional(),
  type: z.string(),
  name: z.string(),
  action: z.enum(["deleted", "restricted"]),
  changed_at: instant,
  changed_by: clientId,
  changed_by_name: z.string().optional(),
});
/** A deletion or restriction that the caller may not know of, and that a change set undoes. */
export type UndoneChange = z.infer<typeof undoneChangeSchema>;

/** The most lines in each list of a reply's effects. */
export const MAX_EFFECTS = 500;

const effectsSchema = z.object({
  /** Such as `lyon (10.2.0.0/24) → hq (10.1.0.0/24): tcp/443`. */
  opens: z.array(z.string()).readonly(),
  closes: z.array(z.string()).readonly(),
  /** A sentence for each rule that loses a part of its effect. */
  broken: z.array(z.string()).readonly(),
  /** The devices that can connect now, but not afterwards. `person` is the owner of an enrolled device. */
  locked_out: z.array(z.object({ device: z.string(), person: z.string().optional() })),
  outdated_files: z.array(z.object({ device: z.string(), reason: z.string() })),
  /** A sentence for each route of another program that gains or loses traffic, for each gateway that becomes unreachable, and for the routes that a LAN's router needs. */
  rerouted: z
    .array(
      z.object({
        gateway: z.string(),
        text: z.string(),
        is_cut: z.boolean(),
        /** Present if the sentence offers to masquerade this network. */
        masquerade: z.string().optional(),
      }),
    )
    .optional(),
  /** Present if a list was cut off. */
  is_truncated: z.boolean().optional(),
});
/** What a change set does to traffic, people and files. */
export type ChangeEffects = z.infer<typeof effectsSchema>;

const outcomeSchema = z.object({
  /** The number of changes that differ from the present state. */
  changed: z.int(),
  /** A set is stored only if its `undo` names all of these. */
  undoes: z.array(undoneChangeSchema),
});
export type ChangeSetOutcome = z.infer<typeof outcomeSchema>;

/** The hosts that the changes may name although they are not members yet. */
const joining = z.array(z.unknown()).max(MAX_JOINING).pipe(z.array(peerId)).optional();

/** A set that only deletes is allowed in every license state. */
const shared = { method: "POST", license: "exempt", maxBodyBytes: MAX_BODY_BYTES, reply: outcomeSchema } as const;

export const changeSetOperations = {
  applyChanges: {
    ...write,
    ...shared,
    path: "/v1/access/changes",
    summary: "Changes many networks, devices and rules in one transaction",
    body: z.strictObject({
      changes: policyChangesSchema,
      joining,
      /** The ids of the deletions and restrictions that the set may undo, or `all`. */
      undo: z.array(z.string().max(64)).max(MAX_RECORDS).optional(),
      /** The caller's signed records. The agent's `SIGNATURE_NEEDED` has the facts for signing them. */
      records: z.array(z.unknown()).max(MAX_RECORDS).optional(),
    }),
  },
  checkChanges: {
    ...read,
    ...shared,
    path: "/v1/access/changes/check",
    summary: "Validates a change set, and changes nothing",
    reply: outcomeSchema.extend({ effects: effectsSchema }),
    body: z.strictObject({
      changes: policyChangesSchema,
      joining,
      /** The services that the caller will change or delete before it applies the set. */
      services: z.array(z.unknown()).max(MAX_CHANGES).pipe(z.array(plannedServiceSchema)).optional(),
    }),
  },
} as const satisfies Record<string, Operation>;
