import { createHash } from "node:crypto";
import {
  attribute,
  attributesFrom,
  closeNetlink,
  NETLINK_NETFILTER,
  NLM_F_DUMP,
  NLM_F_REQUEST,
  openNetlink,
  requestOn,
  valueAt,
} from "./netlink.ts";

/**
 * Reads an nftables table of the family `inet` by netlink (linux/netfilter/nf_tables.h). It skips the elements of the sets that
 * packets fill, so its cost does not depend on the traffic. `nft list table` loads all elements, even with `--terse`.
 * @returns undefined if there is no such table.
 * @throws Error if the kernel refuses to list it.
 */
export type ReadTable = (name: string) => TableReading | undefined;

export interface TableReading {
  readonly chains: readonly string[];
  readonly sets: readonly string[];
  readonly maps: readonly string[];
  readonly counters: readonly string[];
  /** Changes if a program changes the table. Traffic does not change it. */
  readonly digest: string;
}

const GET = { table: 1, chain: 4, rule: 7, set: 10, element: 13, object: 19 } as const;
const NFNL_SUBSYS_NFTABLES = 10 << 8;
/** struct nfgenmsg. */
const INET = Buffer.from([1, 0, 0, 0]);

/** The first attribute of every message names the table. */
const TABLE_NAME = 1;
/** The attributes of each kind of message that make up the digest. Traffic changes some of the others. */
const TABLE = { flags: 2, handle: 4 } as const;
const CHAIN = { handle: 2, name: 3, hook: 4, policy: 5, flags: 10 } as const;
const RULE = { chain: 2, handle: 3 } as const;
const SET = { name: 2, flags: 3, handle: 16 } as const;
const ELEMENT = { key: 1, data: 2, flags: 3, object: 9, keyEnd: 10 } as const;
const OBJECT = { name: 2, type: 3, handle: 6 } as const;

const RULE_EXPRESSIONS = 4;
const EXPRESSION_NAME = 1;
const ELEMENT_LIST = { set: 2, elements: 3 } as const;
const SET_FLAG = { anonymous: 0x1, map: 0x8, timeout: 0x10, dynamic: 0x20, objectMap: 0x40 } as const;
/** An anonymous chain, which belongs to one rule. */
const CHAIN_BINDING = 0x4;
const OBJECT_COUNTER = 1;
/** These expressions contain numbers that packets change. */
const STATEFUL: ReadonlySet<string> = new Set(["counter", "quota", "last"]);

/** Returns the attributes of each of the table's objects of one kind. */
type Dump = (kind: number, ...filters: readonly Buffer[]) => Buffer[];

/** Keeps its socket open, because closing a socket blocks until the kernel has freed deleted rules. */
export function kernelTableReader(): ReadTable {
  let fd: number | undefined;
  return (name) =>
    readTable((kind, ...filters) => {
      fd ??= openNetlink(NETLINK_NETFILTER);
      if (fd === undefined) throw new Error("the kernel has no netlink for netfilter: load the module nf_tables");
      const request = Buffer.concat([INET, textAttribute(TABLE_NAME, name), ...filters]);
      const answer = requestOn(fd, NFNL_SUBSYS_NFTABLES | kind, NLM_F_REQUEST | NLM_F_DUMP, request);
      if (answer === undefined) {
        closeNetlink(fd);
        fd = undefined;
        throw new Error(`the kernel does not list the table inet ${name}: check that the module nf_tables is loaded`);
      }
      // Filter by table again, because the kernel applies the filter only to some kinds of objects.
      return answer.map(({ body }) => body.subarray(INET.length)).filter((one) => textAt(one, TABLE_NAME) === name);
    });
}

function readTable(dump: Dump): TableReading | undefined {
  const [table] = dump(GET.table);
  if (table === undefined) return undefined;
  const chains = dump(GET.chain);
  const sets = dump(GET.set);
  const objects = dump(GET.object);
  const namedSets = sets.filter((set) => !hasFlag(set, SET.flags, SET_FLAG.anonymous));
  const staticSets = namedSets.filter((set) => !hasFlag(set, SET.flags, SET_FLAG.timeout | SET_FLAG.dynamic));
  const isMap = (set: Buffer): boolean => hasFlag(set, SET.flags, SET_FLAG.map | SET_FLAG.objectMap);
  const lines = [
    fieldsOf(table, TABLE),
    ...chains.map((chain) => fieldsOf(chain, CHAIN)),
    ...dump(GET.rule).map((rule) => `${fieldsOf(rule, RULE)} ${expressionsOf(rule)}`),
    ...sets.map((set) => fieldsOf(set, SET)),
    ...staticSets.map((set) => elementsOf(textAt(set, SET.name), dump)),
    ...objects.map((object) => fieldsOf(object, OBJECT)),
  ];
  return {
    chains: chains.filter((one) => !hasFlag(one, CHAIN.flags, CHAIN_BINDING)).map((one) => textAt(one, CHAIN.name)),
    sets: namedSets.filter((set) => !isMap(set)).map((set) => textAt(set, SET.name)),
    maps: namedSets.filter(isMap).map((set) => textAt(set, SET.name)),
    counters: objects
      .filter((one) => numberAt(one, OBJECT.type) === OBJECT_COUNTER)
      .map((one) => textAt(one, OBJECT.name)),
    digest: createHash("sha256").update(lines.join("\n")).digest("hex"),
  };
}

function expressionsOf(rule: Buffer): string {
  return attributesFrom(valueAt(rule, RULE_EXPRESSIONS))
    .map(({ value }) => {
      const name = textAt(value, EXPRESSION_NAME);
      return STATEFUL.has(name) ? name : value.toString("hex");
    })
    .join();
}

/** Returns a set's elements sorted, because their order changes when the kernel resizes a hash set. */
function elementsOf(set: string, dump: Dump): string {
  const elements = dump(GET.element, textAttribute(ELEMENT_LIST.set, set))
    .flatMap((list) => attributesFrom(valueAt(list, ELEMENT_LIST.elements)))
    .map(({ value }) => fieldsOf(value, ELEMENT));
  return [...new Set(elements)].sort().join(" ");
}

function fieldsOf(attributes: Buffer, fields: Readonly<Record<string, number>>): string {
  const types = Object.values(fields);
  return attributesFrom(attributes)
    .filter(({ type }) => types.includes(type))
    .map(({ type, value }) => `${type}=${value.toString("hex")}`)
    .join();
}

const textAttribute = (type: number, text: string): Buffer => attribute(type, Buffer.from(`${text}\0`, "latin1"));

const textAt = (attributes: Buffer, type: number): string =>
  valueAt(attributes, type).subarray(0, -1).toString("latin1");

function numberAt(attributes: Buffer, type: number): number {
  const value = valueAt(attributes, type);
  return value.length === 4 ? value.readUInt32BE() : 0;
}

const hasFlag = (attributes: Buffer, type: number, mask: number): boolean => (numberAt(attributes, type) & mask) !== 0;
