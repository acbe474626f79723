/** Builds and signs the records of a change set. Like the statements of a single change, they follow from the request. */

import { type Decider, type SignedRecord, versionAt } from "@arctic/core";
import { DEVICE_DEFAULTS, DEVICE_RANGE, keyTarget, removalSubject, type Subject } from "@arctic/core/access";
import { CLUSTER_DOMAIN, DELEGATION, DELEGATION_FIELDS, RESUMED, signedPartsOf } from "@arctic/core/internal";
import * as z from "zod";
import type { PolicyChange } from "../schema/change-set.ts";
import { valueOfDefaults, valueOfFailover } from "../schema/device.ts";
import { valueOfDomain, valueOfServer } from "../schema/names.ts";
import { valueOfDelegation } from "../schema/sign-in.ts";
import {
  deviceStatements,
  itemStatements,
  networkStatements,
  ruleStatements,
  type SigningFacts,
  type Statement,
  signingFactsSchema,
  signStatement,
  withKnowledge,
} from "./statements.ts";

/** The details of the `SIGNATURE_NEEDED` that answers an unsigned change set. */
export const changeSetRequestSchema = z.object({
  /** The records must have a later date. */
  after: z.string(),
  /** One item for each change. `null` if the change needs no record. */
  facts_by_change: z.array(signingFactsSchema.nullable()),
});

/** Returns the statements of one change, without their basis and removals. */
export function statementsOf(change: PolicyChange, facts: SigningFacts): Statement[] {
  switch (change.type) {
    case "network":
      return networkStatements(change.name, change.value ?? undefined, facts);
    case "device": {
      const value = (change.value && change.issued_file) ?? facts.issued_file;
      const file = value && { subject: `issued:${change.name}` as const, value };
      return deviceStatements(change.name, change.value ?? undefined, facts).concat(file ?? []);
    }
    case "revoked_key": {
      if (facts.knowledge === undefined) return [];
      const subject = removalSubject(keyTarget(change.value.public_key), facts.knowledge.origin);
      return [{ subject, value: undefined, notes: { device: change.name } }];
    }
    case "suspension": {
      const { device, public_key = "" } = facts;
      const suspension = change.value && (facts.suspension ?? {});
      if (device !== undefined) return deviceStatements(change.name, device, { ...facts, suspension });
      return [{ subject: `suspension:${public_key}`, value: suspension ?? RESUMED }];
    }
    case "rule":
      return change.value === null
        ? [{ subject: `rule:${change.name}`, value: undefined }]
        : ruleStatements(change.name, change.value, facts);
    case "failover": {
      const value = change.value === null ? undefined : valueOfFailover(change.value, facts.public_key);
      return [{ subject: `failover:${change.name}`, value }];
    }
    case "server":
      return itemStatements("server", change.name, change.value && valueOfServer(change.value));
    case "domain":
      return itemStatements("domain", change.name, change.value && valueOfDomain(change.value));
    case "cluster_domain":
      return [{ subject: CLUSTER_DOMAIN, value: change.value }];
    case "delegation": {
      if (change.value === null) return [{ subject: DELEGATION, value: undefined }];
      const { max_age_seconds = facts.max_age_seconds } = change.value;
      const terms = valueOfDelegation({ ...change.value, max_age_seconds }, facts.range);
      return [{ subject: DELEGATION, ...signedPartsOf(DELEGATION_FIELDS, terms) }];
    }
    case "block":
      return [{ subject: `block:${change.name}`, value: change.value ?? undefined }];
    case "device_defaults":
      return [{ subject: DEVICE_DEFAULTS, value: valueOfDefaults(change.value) }];
    case "device_range":
      return [{ subject: DEVICE_RANGE, value: change.value ?? undefined }];
  }
}

/**
 * Returns the complete statements of a set, grouped by change. A set has one record for each subject. If two changes share
 * a subject, a value beats a deletion.
 */
export function statementsOfSet(
  changes: readonly PolicyChange[],
  factsByChange: readonly (SigningFacts | null)[],
): Statement[][] {
  const groups = changes.map((change, at) => {
    const facts = factsByChange[at];
    return facts ? withKnowledge(statementsOf(change, facts), facts.knowledge) : [];
  });
  const bySubject = new Map<Subject, Statement>();
  for (const statement of groups.flat()) {
    const other = bySubject.get(statement.subject);
    if (other === undefined || (other.value === undefined && statement.value !== undefined))
      bySubject.set(statement.subject, statement);
  }
  return groups.map((group) => group.filter((statement) => bySubject.get(statement.subject) === statement));
}

/**
 * Signs a set. Its records share one version and name their number, so that a peer can wait for all of them. A single
 * change is signed as its own route signs it.
 */
export function signSet(by: Decider, groups: readonly (readonly Statement[])[]): SignedRecord[] {
  const setSize = setSizeOf(groups);
  let { now } = by;
  return groups.flatMap((group) => {
    const records: SignedRecord[] = [];
    for (const statement of group) {
      const record = signStatement({ ...by, now, setSize }, statement, records);
      now = versionAt(record.version);
      records.push(record);
    }
    return records;
  });
}

/** Returns the `set_size` of a set's records, or `undefined` if the set has only one change. */
export function setSizeOf(groups: readonly (readonly Statement[])[]): number | undefined {
  return groups.filter((group) => group.length > 0).length > 1 ? groups.flat().length : undefined;
}
