import { formatAddress } from "../../base/addresses/cidr.ts";
import { peerTag } from "../desired/mark.ts";
import type { AccessRuleset, MatchMap, Ruleset } from "../desired/ruleset.ts";
import { FAMILIES, FAMILY, intervalSet, keyExpression, type NftSet, setOf } from "./nft-objects.ts";
import { FROM_PEER } from "./tunnel-chains.ts";

/**
 * The sets that a route between networks matches in place of an address that it omits: the clients of its entry, and
 * this host's devices. Each condition below ends with a space, or is empty.
 */

export function clientSets({ access }: Ruleset): NftSet[] {
  if (access === undefined) return [];
  const ofPeers = [...peerClientsByShape(access)].map(([name, { family, members }]) => {
    const keys = members.map(
      ({ peerIndex, cidr }) => `${peerTag(peerIndex)} . ${formatAddress({ family, value: cidr.network })}`,
    );
    return setOf(name, `classid . ${FAMILY[family].type}`, keys);
  });
  return [
    ...FAMILIES.map((family) => intervalSet("clients", family, access.ownClients)),
    intervalSet("devices", 4, access.devices),
    ...ofPeers,
  ];
}

/** The condition for a lookup in an entry map. */
export const entryCondition = (map: MatchMap): string =>
  omitsSource(map) ? `${FAMILY[map.family].ip} saddr @clients${map.family} ` : "";

/** The conditions for a lookup in an exit map. One of them must hold. */
export function exitConditions({ access }: Ruleset, map: MatchMap): string[] {
  const toDevices = map.ports === "allowed" && map.destinationLength === undefined ? "ip daddr @devices4 " : "";
  if (!omitsSource(map) || access === undefined) return [toDevices];
  return [...peerClientsByShape(access)]
    .filter(([, { family }]) => family === map.family)
    .map(([name, shape]) => `${toDevices}${FROM_PEER} . ${keyExpression(shape)} @${name} `);
}

const omitsSource = ({ ports, sourceLength }: MatchMap): boolean => ports === "allowed" && sourceLength === undefined;

interface PeerClients extends Pick<MatchMap, "family" | "sourceLength" | "destinationLength"> {
  readonly members: AccessRuleset["peerClients"][number][];
}

const shapesByAccess = new WeakMap<AccessRuleset, Map<string, PeerClients>>();

/** Groups the peers' clients by the name of their set. As in the maps, each prefix length has a hash table. */
function peerClientsByShape(access: AccessRuleset): ReadonlyMap<string, PeerClients> {
  const known = shapesByAccess.get(access);
  if (known !== undefined) return known;
  const shapes = new Map<string, PeerClients>();
  for (const member of access.peerClients) {
    const { family, prefix } = member.cidr;
    const name = `peer_clients${family}_s${prefix}`;
    const shape = shapes.get(name) ?? { family, sourceLength: prefix, destinationLength: undefined, members: [] };
    shape.members.push(member);
    shapes.set(name, shape);
  }
  shapesByAccess.set(access, shapes);
  return shapes;
}
