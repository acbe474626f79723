/**
 * The policy records that a request needs. The agent and the client both build them here: the agent from its records, and the client
 * from its own request and a few facts that the agent tells it. So an operator never signs what an agent has made up.
 */
import { firstNamesFor, lanNameOf, networksOfDevice, type Subject, withNames } from "@arctic/core/access";
import * as z from "zod";
import {
  type DeviceInput,
  type NetworkInput,
  type RuleInput,
  valueOfDevice,
  valueOfNetwork,
  valueOfRule,
} from "./schema/access.ts";

/** One record to sign. Without a value it deletes its subject. */
export interface Statement {
  readonly subject: Subject;
  readonly value: object | undefined;
  /** Further fields of the record's body. */
  readonly notes?: object | undefined;
  /** The agent keeps the record until a ticket ends unused. */
  readonly is_for_later?: true;
}

/** What only the agent knows. */
export const signingFactsSchema = z.object({
  /** The first names of the renamed networks that the request names. Every peer checks them. */
  typed: z.record(z.string(), z.string()).optional(),
  /** Present if the network's record of names has to be written: its first name, and the names that it has had. */
  naming: z.object({ first_name: z.string(), former: z.array(z.string()) }).optional(),
  /** Only the name changes. */
  is_unchanged: z.boolean().optional(),
  /** Its only gateway is a host that an open ticket invites. */
  ends_with_ticket: z.boolean().optional(),
  /** Of a device: its address unless the request names one, and whether it had a LAN behind it. */
  address: z.ipv4().optional(),
  had_network: z.boolean().optional(),
});
export type SigningFacts = z.infer<typeof signingFactsSchema>;

const notesOf = (typed: Readonly<Record<string, string>>) => (Object.keys(typed).length > 0 ? { typed } : undefined);

export function ruleStatement(name: string, body: RuleInput, { typed = {} }: SigningFacts): Statement {
  const value = withNames(valueOfRule(body), new Map(Object.entries(typed)));
  return { subject: `rule:${name}`, value, notes: notesOf(typed) };
}

/** Without a body, the network is deleted. Throws a TypeError if the facts would rename another network. */
export function networkStatements(name: string, body: NetworkInput | undefined, facts: SigningFacts): Statement[] {
  const { naming, is_unchanged, ends_with_ticket } = facts;
  const typed = new Map(Object.entries(facts.typed ?? {}));
  const first = naming?.first_name ?? typed.get(name) ?? name;
  const wanted = body?.name ?? name;
  if (naming !== undefined && body?.name === undefined && !firstNamesFor(name).includes(first))
    throw new TypeError(`the agent asks to give the name ${name} to the network ${first}`);
  const network = { subject: `network:${first}`, notes: notesOf(first === name ? {} : { [name]: first }) } as const;
  const names = [...(naming?.former ?? []).filter((one) => one !== wanted), wanted];
  return [
    ...(is_unchanged ? [] : [{ ...network, value: body && valueOfNetwork(body) }]),
    ...(naming === undefined ? [] : [{ subject: `name:${first}` as const, value: { names } }]),
    ...(ends_with_ticket ? [{ ...network, value: undefined, is_for_later: true as const }] : []),
  ];
}

/** Without a body, the device is deleted. Peers of 0.3 know no devices, so they get its networks as such. */
export function deviceStatements(name: string, body: DeviceInput | undefined, facts: SigningFacts): Statement[] {
  const value = body && valueOfDevice(body, body.address ?? facts.address ?? "");
  const networks = value === undefined ? [] : networksOfDevice({ ...value, name });
  const names = new Set([name, ...networks.map((one) => one.name), ...(facts.had_network ? [lanNameOf(name)] : [])]);
  const forOldPeers = [...names].map((one): Statement => {
    const network = networks.find((own) => own.name === one);
    const input = network && { cidr: network.cidr, peer_ids: [...network.peer_ids], groups: [...network.groups] };
    return { subject: `network:${one}`, value: input && valueOfNetwork(input), notes: { for_device: true } };
  });
  return [{ subject: `device:${name}`, value }, ...forOldPeers];
}
