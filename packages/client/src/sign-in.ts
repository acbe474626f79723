/** The client's methods for the delegation, its gateways and the people who sign in. */

import { withoutReadOnlyFields } from "./http/read-only-fields.ts";
import { allItems, type Call, type Signed, statementsFor } from "./names.ts";
import { type BodyOf, OPERATIONS, type QueryOf } from "./schema/operations.ts";
import type { DelegationInput, Person } from "./schema/sign-in.ts";

export function signInMethods(call: Call, signed: Signed) {
  return {
    getSignIn: () => call("getSignIn"),
    /** Lets gateways enrol the devices of people who sign in. Each gateway also needs `putSignInSecret`. */
    putDelegation: (delegation: DelegationInput) => {
      const body = withoutReadOnlyFields(OPERATIONS.putDelegation, delegation);
      return signed("putDelegation", { body }, statementsFor({ type: "delegation", value: body }));
    },
    /** Locks all enrolled devices out. */
    deleteDelegation: () => signed("deleteDelegation", {}, statementsFor({ type: "delegation", value: null })),

    /** Returns the state of the answering gateway. `viaPeer` asks another gateway. */
    getSignInGateway: () => call("getSignInGateway"),
    /** Makes the answering gateway read the issuer's discovery document. Throws ApiError if the issuer is unusable. */
    checkIssuer: (issuer: string) => call("checkIssuer", { body: { issuer } }),
    /** Gives the client secret to the agent at this client's endpoint. Throws a TypeError after `viaPeer`. */
    putSignInSecret: (body: BodyOf<"putSignInSecret">) => call("putSignInSecret", { body }),
    /** Prepares a trial sign-in at the answering gateway. `getSignInTest` has the results once somebody has used its `url`. */
    createSignInTest: () => call("createSignInTest"),
    getSignInTest: (id: string) => call("getSignInTest", { params: { id } }),
    /** Makes the answering gateway copy another gateway's people and devices. The delegation must list both. */
    adoptPeople: (body: BodyOf<"adoptPeople">) => call("adoptPeople", { body }),

    listPeople: (query: QueryOf<"listPeople"> = {}) => call("listPeople", { query }),
    /** All pages of `listPeople`. */
    allPeople: (): Promise<Person[]> => allItems(call, "listPeople", "people"),
    /** Locks a person's devices out until `unblockPerson`. */
    blockPerson: (id: string, body: BodyOf<"blockPerson"> = {}) =>
      signed(
        "blockPerson",
        { params: { person_id: id }, body },
        statementsFor({ type: "block", name: id, value: body }),
      ),
    unblockPerson: (id: string) =>
      signed("unblockPerson", { params: { person_id: id } }, statementsFor({ type: "block", name: id, value: null })),
  };
}
