/** A chain of another program's firewall, reduced to the parts that determine a packet's fate. */
export interface ForeignChain {
  /** The program that lists and changes the chain. */
  readonly tool: "nft" | "iptables-nft" | "iptables-legacy";
  readonly family: string;
  readonly table: string;
  readonly name: string;
  /** Present for base chains. */
  readonly hook: string | undefined;
  /** Present for base chains. Lower priorities run first. */
  readonly priority?: number | undefined;
  /** Whether this is a NAT chain, which sees only the first packet of a connection. */
  readonly isNat?: boolean;
  readonly dropsByPolicy: boolean;
  readonly rules: readonly (readonly Expression[])[];
}

/** One of nft's JSON expressions (libnftables-json(5)). */
export type Expression = Readonly<Record<string, unknown>>;
