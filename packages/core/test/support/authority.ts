import { clusterOf, crypto } from "@arctic/testkit/core/fixtures.ts";
import type { OperatorKey } from "../../src/identity/identity.ts";
import type { SignedRecord } from "../../src/registry/record.ts";
import { Authority, type AuthorityInput } from "../../src/trust/authority.ts";
import { isConsented } from "../../src/trust/consent.ts";
import { sortedDecisions } from "../../src/trust/decision.ts";

/** Computes the authority from the given records, in the cluster that `founder` founded. */
export function authorityOf(
  founder: OperatorKey,
  records: readonly SignedRecord[],
  input: Partial<Pick<AuthorityInput, "license" | "left">> = {},
): Authority {
  return new Authority({
    cluster: clusterOf(founder),
    license: {},
    left: [],
    decisions: sortedDecisions(records),
    isConsented: (record) => isConsented(crypto, record),
    ...input,
  });
}
