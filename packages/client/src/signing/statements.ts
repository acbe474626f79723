/**
 * Builds the policy records that a request needs. The agent builds them from its records. The client builds them from
 * its own request and a few facts that the agent supplies, so an operator never signs content that an agent has made
 * up.
 */

import { type Decider, type SignedRecord, versionAt } from "@arctic/core";
import {
  type Basis,
  type Device,
  firstNamesFor,
  keyTarget,
  noProxyValue,
  policySubjectOf,
  removalSubject,
  SUSPENDED_EXPIRY,
  type Subject,
  signedPartsOfDevice,
  signPolicy,
  versionIdOf,
  withNames,
} from "@arctic/core/access";
import {
  DELEGATION,
  DELEGATION_FIELDS,
  markedServer,
  POLICY_FIELDS,
  RESUMED,
  signedPartsOf,
} from "@arctic/core/internal";
import * as z from "zod";
import { peerId } from "../schema/common/fields.ts";
import { type DeviceInput, deviceInputSchema, deviceOperations, valueOfDevice } from "../schema/device.ts";
import { type NetworkInput, valueOfNetwork } from "../schema/network.ts";
import { type RuleInput, valueOfRule } from "../schema/rule.ts";

/** One record to sign. Without a value it deletes its subject. */
export interface Statement {
  readonly subject: Subject;
  readonly value: object | undefined;
  /** Further fields of the record's body. */
  readonly notes?: object | undefined;
  /** The agent holds the record back until a ticket ends without being used. */
  readonly is_for_later?: true;
  readonly basis?: Basis | undefined;
  /** The operator accepts the device's key although it was revoked. */
  readonly reinstates?: boolean;
}

const removalVector = z.record(z.string(), z.int()).optional();

/** The versions and removals that the agent holds. */
const knowledgeSchema = z.object({
  origin: peerId,
  basis_by_subject: z.record(
    z.string(),
    z.object({
      replaces: z.array(z.string()).readonly(),
      removals: removalVector,
      key_removals: removalVector,
      added_by: z.string().optional(),
      key_set_by: z.string().optional(),
    }),
  ),
  /** The keys that the request removes from its device. */
  ended_keys: z.array(z.string().regex(/^[\w-]{43}$/)),
});
export type Knowledge = z.infer<typeof knowledgeSchema>;

/** The facts that signing needs and that only the agent knows. */
export const signingFactsSchema = z.object({
  /** The original names of the renamed networks that the request mentions. Every peer verifies them. */
  typed: z.record(z.string(), z.string()).optional(),
  /** The network's original name and its former names. Present if its name record has to be written. */
  naming: z.object({ first_name: z.string(), former: z.array(z.string()) }).optional(),
  /** Only the name changes. */
  is_unchanged: z.boolean().optional(),
  /** The network's only gateway is a host that an open ticket invites. */
  ends_with_ticket: z.boolean().optional(),
  /** For a device: the address to use unless the request names one. */
  address: z.ipv4().optional(),
  /** For a device that is suspended afterwards: the expiry to keep. `null` if its suspension ends. */
  suspension: z.object({ expires_at: z.string().optional() }).nullable().optional(),
  /** For a suspension or a resumption: the device as an operator has signed it. Absent for an enrolled device. */
  device: deviceInputSchema.optional(),
  /** For a renamed device: the file that was issued under its former name. */
  issued_file: deviceOperations.recordDeviceFile.body.optional(),
  /** For a failover group: the key to use unless the request names one. For deleting an enrolled device: its key. */
  public_key: z.string().optional(),
  /** For the delegation: the range to use unless the request names one. */
  range: z.string().optional(),
  /** For a rule: the value to use unless the request has one. */
  opens_gateways: z.boolean().optional(),
  /** For a rule: the exceptions to use unless the request has the field. */
  except: z.array(z.string()).optional(),
  /** For a rule: those of its exceptions that are named servers. */
  excepted_servers: z.array(z.string()).optional(),
  /** For the delegation: the maximum age to use unless the request names one. */
  max_age_seconds: z.int().optional(),
  knowledge: knowledgeSchema.optional(),
});
export type SigningFacts = z.infer<typeof signingFactsSchema>;

const notesOf = (typed: Readonly<Record<string, string>>) => (Object.keys(typed).length > 0 ? { typed } : undefined);

/**
 * Returns a rule's statements. A rule that bypasses the proxy has a second record, whose value {@link completed}
 * derives from the signed rule.
 */
export function ruleStatements(
  name: string,
  body: RuleInput,
  { typed = {}, opens_gateways, except: kept, excepted_servers = [] }: SigningFacts,
): Statement[] {
  const except = (body.except ?? kept)?.map((one) => (excepted_servers.includes(one) ? markedServer(one) : one));
  const input = { ...body, except, opens_gateways: body.opens_gateways ?? opens_gateways };
  const value = withNames(valueOfRule(input), new Map(Object.entries(typed)));
  const rule: Statement = { subject: `rule:${name}`, ...signedPartsOf(POLICY_FIELDS.rule, value, notesOf(typed)) };
  return body.proxy === false ? [rule, { subject: `proxy:${name}`, value: {} }] : [rule];
}

/**
 * Returns a network's statements. Without a body, they delete the network. Throws a TypeError if the facts would rename
 * another network.
 */
export function networkStatements(name: string, body: NetworkInput | undefined, facts: SigningFacts): Statement[] {
  const { naming, is_unchanged, ends_with_ticket } = facts;
  const typed = new Map(Object.entries(facts.typed ?? {}));
  const first = naming?.first_name ?? typed.get(name) ?? name;
  const wanted = body?.name ?? name;
  if (naming !== undefined && body?.name === undefined && !firstNamesFor(name).includes(first))
    throw new TypeError(`the agent asks to give the name ${name} to the network ${first}`);
  const network = { subject: `network:${first}`, notes: notesOf(first === name ? {} : { [name]: first }) } as const;
  const names = [...(naming?.former ?? []).filter((one) => one !== wanted), wanted];
  const parts = body && signedPartsOf(POLICY_FIELDS.network, valueOfNetwork(body), network.notes);
  return [
    ...(is_unchanged ? [] : [{ ...network, value: undefined, ...parts }]),
    ...(naming === undefined ? [] : [{ subject: `name:${first}` as const, value: { names } }]),
    ...(ends_with_ticket ? [{ ...network, value: undefined, is_for_later: true as const }] : []),
  ];
}

/** Returns a device's statements. Without a body, they delete the device. */
export function deviceStatements(name: string, body: DeviceInput | undefined, facts: SigningFacts): Statement[] {
  const value = body && valueOfDevice(body, body.address ?? facts.address ?? "");
  const subject: Subject = `device:${name}`;
  const { suspension } = facts;
  if (value === undefined) return [{ subject, value }];
  if (suspension === undefined) return [{ subject, ...signedPartsOfDevice(value) }];
  return [
    { subject, ...partsBesideSuspension(value, suspension !== null) },
    { subject: `suspension:${value.public_key}`, value: suspension ?? RESUMED },
  ];
}

/** A suspended device's record has a fixed expiry in the past, and a resumed device's record has the note `resumes`. */
function partsBesideSuspension(device: Omit<Device, "name">, isSuspended: boolean): Omit<Statement, "subject"> {
  if (isSuspended) return signedPartsOfDevice({ ...device, expires_at: SUSPENDED_EXPIRY });
  const { value, notes } = signedPartsOfDevice(device);
  return { value, notes: { ...notes, resumes: true } };
}

/** Returns the statement of an item that has a single record. Without a value, it deletes the item. */
export function itemStatements(
  type: "network" | "server" | "domain",
  name: string,
  value: object | null | undefined,
): Statement[] {
  return [
    { subject: `${type}:${name}`, ...(value ? signedPartsOf(POLICY_FIELDS[type], value) : { value: undefined }) },
  ];
}

/** The statements that sign the kept version of a conflict again. */
export function dismissalStatements(subject: Subject, value: object | undefined): Statement[] {
  const [type, name = ""] = subject.split(":");
  if (type === "device") return deviceStatements(name, value as DeviceInput | undefined, {});
  if (type === "rule" && value !== undefined) return ruleStatements(name, value as RuleInput, {});
  if (type === "network" || type === "server" || type === "domain") return itemStatements(type, name, value);
  return [{ subject, ...(subject === DELEGATION && value ? signedPartsOf(DELEGATION_FIELDS, value) : { value }) }];
}

/**
 * Whether the statement is a version of its subject. Other statements only accompany a rule or a device, and never
 * conflict.
 */
export function isVersion({ subject }: Statement): boolean {
  return !/^(proxy|issued):/.test(subject);
}

/** Adds the basis to each statement, and appends the removals for a deletion and for the keys being revoked. */
export function withKnowledge(
  statements: readonly Statement[],
  knowledge: Knowledge | undefined,
): readonly Statement[] {
  const [first] = statements;
  // The statement of a revoked key is a removal already.
  if (knowledge === undefined || first === undefined || first.subject.startsWith("key:")) return statements;
  const [type, device] = first.subject.split(":");
  const removal = (target: string, notes?: object): Statement => ({
    subject: removalSubject(target, knowledge.origin),
    value: undefined,
    notes,
  });
  return [
    ...statements.map((statement) => ({ ...statement, basis: knowledge.basis_by_subject[statement.subject] })),
    // A removal would make the end of a block win over a concurrent, later block.
    ...(first.value === undefined && type !== "block" ? [removal(first.subject)] : []),
    ...(type === "device" ? knowledge.ended_keys.map((key) => removal(keyTarget(key), { device })) : []),
  ];
}

/** Fills in the parts of a statement that depend on the records which the same request has signed before it. */
export function completed(statement: Statement, signed: readonly SignedRecord[]): Statement {
  const { subject, basis } = statement;
  const [first] = signed;
  if (subject.startsWith("proxy:") && first !== undefined) return { ...statement, value: noProxyValue(first) };
  const earlier = recordAbout(subject, signed);
  return earlier && basis ? { ...statement, basis: { replaces: [versionIdOf(earlier)] } } : statement;
}

/**
 * Signs a request's next statement. All records of a request share one timestamp, except that a second record about the
 * same subject is dated just after the first.
 */
export function signStatement(by: Decider, statement: Statement, signed: readonly SignedRecord[]): SignedRecord {
  const { subject, value, notes, basis } = completed(statement, signed);
  const [first] = signed;
  const earlier = recordAbout(subject, signed);
  const now = first === undefined ? by.now : versionAt(first.version);
  const after = earlier === undefined ? by.after : versionAt(earlier.version);
  return signPolicy({ ...by, now, after }, subject, value, notes, basis);
}

export function recordAbout(subject: Subject, records: readonly SignedRecord[]): SignedRecord | undefined {
  return records.find(({ id }) => policySubjectOf(id) === subject);
}
