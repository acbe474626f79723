/** Serves the delegation, the people who sign in, and the set-up of this gateway. */

import type { Delegation, Person } from "@arctic/client/schema";
import { knownDevicesOf } from "@arctic/controlplane";
import { clientNames, etagOfDelegation, Refusal, termsOf } from "@arctic/controlplane/agent";
import { faultText } from "@arctic/core/faults";
import { personSelector } from "@arctic/core/internal";
import type { LocalPeer } from "../../peer/local-peer.ts";
import type { DelegatedControl } from "../../peer/sign-in-control.ts";
import { announcementsFor } from "../changes/plan.ts";
import { enactChange } from "../changes/single.ts";
import { pageOf } from "../http/page.ts";
import type { ApiContext } from "../resources/context.ts";
import { type Handlers, reply } from "../resources/context.ts";

/** A page has to fit into a relayed response, even if each person has many devices. */
const MAX_PEOPLE_PER_PAGE = 200;

type SignInOperation =
  | `${"put" | "delete"}Delegation`
  | `${"block" | "unblock"}Person`
  | "getSignIn"
  | "listPeople"
  | "getSignInGateway"
  | `${"create" | "get"}SignInTest`
  | "adoptPeople"
  | "checkIssuer"
  | "putSignInSecret";

export const signInHandlers: Pick<Handlers, SignInOperation> = {
  getSignIn: ({ peer }) => {
    const { people, allDevices, devices } = peer().policy;
    return reply({
      delegation: delegationOf(peer()),
      people_count: new Set(people.map(({ id }) => id)).size,
      device_count: allDevices.length - devices.length,
    });
  },
  putDelegation: async (call) => {
    const change = { type: "delegation", value: call.body } as const;
    await announcementsFor(call, [change]);
    enactChange(call, change);
    return reply(delegationOf(call.peer()) as Delegation);
  },
  deleteDelegation: (call) => {
    enactChange(call, { type: "delegation", value: null });
    return reply(undefined);
  },

  listPeople: ({ peer, query }) => {
    const limit = Math.min(query.limit ?? MAX_PEOPLE_PER_PAGE, MAX_PEOPLE_PER_PAGE);
    const { items: people, ...next } = pageOf(peopleOf(peer()), ({ id }) => id, { ...query, limit });
    return reply({ people, ...next });
  },
  blockPerson: (call) => {
    enactChange(call, { type: "block", name: call.params.person_id, value: call.body });
    return reply(peopleOf(call.peer()).find(({ id }) => id === call.params.person_id) as Person);
  },
  unblockPerson: (call) => {
    enactChange(call, { type: "block", name: call.params.person_id, value: null });
    return reply(undefined);
  },

  getSignInGateway: ({ context }) => {
    const { faults, ...state } = context.signIn.state();
    return reply({ ...state, faults: [...faults], problems: faults.map(faultText) });
  },
  checkIssuer: async ({ context, body }) => {
    const check = await context.signIn.checkIssuer(body.issuer);
    if (!check.ok) throw new Refusal("CONFLICT", faultText(check.fault), { fault: check.fault });
    const { scopes_supported: scopes, grant_types_supported: grants } = check;
    return reply({ scopes_supported: scopes && [...scopes], grant_types_supported: grants && [...grants] });
  },
  createSignInTest: ({ context }) => reply(delegatedIn(context).createTest()),
  getSignInTest: ({ context, params }) => {
    const test = delegatedIn(context).findTest(params.id);
    if (test !== undefined) return reply(test);
    throw new Refusal("NOT_FOUND", "this test has expired, or the agent has restarted: run arctic sign-in test again");
  },
  adoptPeople: ({ context, peer, body }) => {
    if (!peer().policy.delegation?.gateways.some(({ peer_id }) => peer_id === body.peer_id))
      throw new Refusal("CONFLICT", `the delegation does not list ${body.peer_id}, so its people do not count`);
    return reply({ device_count: delegatedIn(context).adopt(body.peer_id) });
  },
  putSignInSecret: ({ context, body: { issuer, client_id, client_secret } }) => {
    context.signIn.setSecret({ issuer, client_id, secret: client_secret });
    return reply(undefined);
  },
};

function delegatedIn({ signIn }: ApiContext): DelegatedControl {
  const delegated = signIn.delegated();
  if (delegated !== undefined) return delegated;
  throw new Refusal("CONFLICT", "nobody can sign in at this gateway: see arctic sign-in show");
}

function delegationOf({ policy }: LocalPeer): Delegation | undefined {
  const terms = termsOf(policy);
  return terms && ({ ...policy.delegation, etag: etagOfDelegation(terms) } as unknown as Delegation);
}

/** Returns each person once, in the order of their ids. */
function peopleOf(peer: LocalPeer): Person[] {
  const { people, blocks } = peer.policy;
  const leasesById = Map.groupBy(people, ({ id }) => id);
  const blockById = new Map(blocks.map((block) => [block.name, block]));
  const devicesById = Map.groupBy(knownDevicesOf(peer), ({ person }) => person?.id);
  const authors = clientNames(peer.node);
  return [...new Set([...leasesById.keys(), ...blockById.keys()])].sort().map((id) => {
    const leases = leasesById.get(id) ?? [];
    const block = blockById.get(id);
    return {
      id,
      name: leases[0]?.name ?? "",
      selector: personSelector({ id, name: leases[0]?.name ?? "" }),
      leases: leases.map(({ peer_id, groups, lease_ends_at, has_lease }) => ({
        peer_id,
        groups: [...groups],
        ends_at: lease_ends_at,
        is_active: has_lease,
      })),
      devices: (devicesById.get(id) ?? []).map(({ name }) => name).sort(),
      block: block && {
        description: block.description,
        changed_at: block.changed_at,
        changed_by: block.changed_by,
        changed_by_name: authors.get(block.changed_by),
      },
    };
  });
}
