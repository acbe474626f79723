import { type ChainFacts, commandText } from "@arctic/core/faults";
import { type Cidr, formatCidr } from "../../base/addresses/cidr.ts";
import { DEVICE_LINK } from "../../plan/desired/names.ts";
import { FAMILY } from "../../plan/nftables/nft-objects.ts";
import { type Probe, passageOf } from "./firewall-walk.ts";
import type { ForeignChain } from "./foreign-chain.ts";

/**
 * Names the chain that drops packets, and suggests the narrowest rule that lets them pass, in the syntax of the host's
 * own firewall.
 */

/** The packets to accept. An absent condition is left out of the rule. */
export interface Opening extends Partial<Pick<Probe, "inLink" | "outLink" | "protocol" | "port">> {
  readonly family: 4 | 6;
  readonly source?: Cidr | undefined;
  readonly destination?: Cidr | undefined;
  /** Accepts only the packets of connections that were allowed before. */
  readonly isReply?: boolean;
}

export function chainFacts({ tool, family, table, name }: ForeignChain): ChainFacts {
  return { tool, family, table, chain: name };
}

/** Returns the facts of a chain that drops packets, with the command that opens it for them. */
export function dropFacts(
  chain: ForeignChain,
  chains: readonly ForeignChain[],
  openings: readonly Opening[],
): ChainFacts & { readonly command: string } {
  const commands = [...new Set(openings.flatMap((opening) => commandsFor(opening, chain, chains)))];
  return { ...chainFacts(chain), command: commands.join("; ") };
}

/** Returns a rule for the forwarded packets, and a second rule for their replies if the firewall drops those too. */
export function forwardOpenings(probe: Probe, chains: readonly ForeignChain[], only: Partial<Opening> = {}): Opening[] {
  const { inLink, outLink, source, destination } = probe;
  const { family } = source;
  const reply: Probe = {
    inLink: outLink,
    outLink: inLink,
    source: destination,
    destination: source,
    protocol: probe.protocol,
    state: "established",
  };
  const isReplyDropped = passageOf(chains, reply).type === "dropped";
  // Devices come and go, and Arctic's rules decide about each of them.
  const ends = { ...(inLink !== DEVICE_LINK && { source }), ...(outLink !== DEVICE_LINK && { destination }) };
  return [
    { family, inLink, outLink, ...ends, ...only },
    ...(isReplyDropped ? [{ family, inLink: outLink, outLink: inLink, isReply: true }] : []),
  ];
}

function commandsFor(opening: Opening, chain: ForeignChain, chains: readonly ForeignChain[]): string[] {
  const has = (pattern: RegExp): boolean =>
    chains.some(
      (one) =>
        one.tool === chain.tool && one.table === chain.table && one.family === chain.family && pattern.test(one.name),
    );
  if (chain.table === "firewalld") return firewalldCommands(opening);
  if (has(/^ufw6?-user-/)) return [ufwCommand(opening)];
  // Docker reserves this chain for the host's owner and evaluates it first.
  const name = chain.hook === "forward" && has(/^DOCKER-USER$/) ? "DOCKER-USER" : chain.name;
  return [
    chain.tool === "nft" ? nftCommand(opening, { ...chain, name }) : iptablesCommand(opening, { ...chain, name }),
  ];
}

/** Joins the parts whose values are given. */
function words(...parts: readonly (readonly [before: string, value: string | number | undefined])[]): string {
  return parts.flatMap(([before, value]) => (value === undefined ? [] : [`${before}${value}`])).join(" ");
}

const networkText = (network: Cidr | undefined): string | undefined =>
  network === undefined || network.prefix === 0 ? undefined : formatCidr(network);

const linkText = (link: string | undefined): string | undefined => link && commandText([link]);

/** The shell removes the double quotes around a plain name, and nft does not need them. */
const nftName = (link: string | undefined): string | undefined =>
  link && (/^[a-z][\w.-]*$/i.test(link) ? `"${link}"` : commandText([`"${link}"`]));

const protocolText = ({ protocol, family }: Opening): string | undefined =>
  protocol === "icmp" && family === 6 ? "ipv6-icmp" : protocol;

function nftCommand(opening: Opening, { family, table, name }: ForeignChain): string {
  const { inLink, outLink, port, isReply } = opening;
  const { ip } = FAMILY[opening.family];
  return words(
    ["nft insert rule ", `${family} ${table} ${name}`],
    ["iifname ", nftName(inLink)],
    ["oifname ", nftName(outLink)],
    [`${ip} saddr `, networkText(opening.source)],
    [`${ip} daddr `, networkText(opening.destination)],
    port === undefined ? ["meta l4proto ", protocolText(opening)] : [`${opening.protocol} dport `, port],
    ["ct state ", isReply ? "established,related" : undefined],
    ["", "accept"],
  );
}

function iptablesCommand(opening: Opening, { tool, family, name }: ForeignChain): string {
  return words(
    [`${tool.replace("ip", family)} -I `, name],
    ["-i ", linkText(opening.inLink)],
    ["-o ", linkText(opening.outLink)],
    ["-s ", networkText(opening.source)],
    ["-d ", networkText(opening.destination)],
    ["-p ", protocolText(opening)],
    ["--dport ", opening.port],
    ["-m conntrack --ctstate ", opening.isReply ? "ESTABLISHED,RELATED" : undefined],
    ["-j ", "ACCEPT"],
  );
}

function ufwCommand({ inLink, outLink, source, destination, protocol, port }: Opening): string {
  return words(
    ["ufw ", inLink === undefined || outLink === undefined ? "allow" : "route allow"],
    ["in on ", linkText(inLink)],
    ["out on ", linkText(outLink)],
    ["proto ", port === undefined ? undefined : protocol],
    ["from ", networkText(source) ?? "any"],
    ["to ", networkText(destination) ?? "any"],
    ["port ", port],
  );
}

/** firewalld forwards between zones according to policies. An interface without a zone belongs to the default zone. */
function firewalldCommands(opening: Opening): string[] {
  const { inLink, outLink, protocol, port, family } = opening;
  const change = (text: string): string => `firewall-cmd --permanent ${text}`;
  const reload = "firewall-cmd --reload";
  if (inLink === undefined || outLink === undefined)
    return [`${change(`--add-port ${port}/${protocol}`)} && ${reload}`];
  const zoneOf = (link: string): string =>
    link.startsWith("arx-")
      ? "arctic"
      : `$(firewall-cmd --get-zone-of-interface ${linkText(link)} 2>/dev/null || firewall-cmd --get-default-zone)`;
  const [veth, policy] = inLink.startsWith("arx-") ? [inLink, "from-arctic"] : [outLink, "to-arctic"];
  const rule = words(
    ["rule family=ipv", family],
    ["source address=", networkText(opening.source)],
    ["destination address=", networkText(opening.destination) ?? (family === 4 ? "0.0.0.0/0" : "::/0")],
    port === undefined ? ["protocol value=", protocolText(opening)] : [`port protocol=${protocol} port=`, port],
    ["", "accept"],
  );
  const zones = [`--add-ingress-zone ${zoneOf(inLink)}`, `--add-egress-zone ${zoneOf(outLink)}`];
  return [
    change("--new-zone arctic"),
    change(`--zone arctic --add-interface ${veth}`),
    // Add each interface to its zone explicitly: a policy does not apply to an interface that is only in the default
    // zone implicitly.
    ...[inLink, outLink]
      .filter((link) => !link.startsWith("arx-"))
      .map((link) => change(`--zone ${zoneOf(link)} --add-interface ${linkText(link)}`)),
    change(`--new-policy ${policy}`),
    ...zones.map((zone) => change(`--policy ${policy} ${zone}`)),
    `${change(`--policy ${policy} --add-rich-rule '${rule}'`)} && ${reload}`,
  ];
}
