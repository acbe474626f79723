import {
  base64urlFromBytes,
  type ClusterId,
  createIdentity,
  type Effect,
  foundCluster,
  type Identity,
  type License,
  type NodeFlags,
  type NodeOptions,
  nobleCrypto,
  type OperatorKey,
  operatorKeyFrom,
  recordKey,
} from "@arctic/core";
import type { DemoLicense } from "./license.ts";

type Change = Omit<Extract<Effect, { type: "persist" }>, "type">;

/** The stored state with which a page starts. */
export interface Loaded {
  readonly identity: Identity;
  /** Signs decisions for the cluster that the person founded. */
  readonly operator: OperatorKey;
  /** The cluster that the person founded. They may belong to another one by now. */
  readonly cluster: ClusterId;
  readonly license: License;
  readonly stored: NodeOptions["stored"];
}

/** One person's database in this browser. If a method fails, it throws the browser's error. */
export class Store {
  readonly #database: IDBDatabase;

  private constructor(database: IDBDatabase) {
    this.#database = database;
  }

  /** Opens the database of one person in this browser, and creates it if necessary. */
  static async open(name: string): Promise<Store> {
    // Without this the browser may evict the database, and the keys with it.
    void navigator.storage.persist().catch(() => undefined);
    const opening = indexedDB.open(name, 1);
    opening.onupgradeneeded = () => {
      for (const table of TABLES) opening.result.createObjectStore(table);
    };
    return new Store(await answerOf(opening));
  }

  /**
   * Loads the person's identity, cluster and records, or creates them at the first start. Deletes records that belong
   * to a different license customer, because they are useless.
   */
  async load({ license }: DemoLicense, now: number): Promise<Loaded> {
    const held = await this.#read();
    if (held?.license.customer_id === license.customer_id) return held;
    const identity = createIdentity(nobleCrypto, now);
    const operator = operatorKeyFrom(nobleCrypto, base64urlFromBytes(nobleCrypto.randomBytes(32)), { now });
    const by = { crypto: nobleCrypto, operator, customerId: license.customer_id, now };
    const { clusterId: cluster, records } = foundCluster(by, identity.peerId);
    const transaction = this.#write();
    for (const table of TABLES) transaction.objectStore(table).clear();
    const facts = transaction.objectStore("facts");
    facts.put(identity, "identity");
    facts.put(operator, "operator");
    facts.put(cluster, "cluster");
    facts.put(license, "license");
    for (const record of records) transaction.objectStore("records").put(record, recordKey(record));
    await endOf(transaction);
    return { identity, operator, cluster, license, stored: { records, book: [], flags: {} } };
  }

  /**
   * Writes a change in one transaction. When the promise resolves, the change survives a crash of the page, the
   * browser or the host.
   */
  async commit({ records, drop, book, license, flags }: Change): Promise<void> {
    const transaction = this.#write();
    const [recordTable, bookTable, facts] = TABLES.map((table) => transaction.objectStore(table));
    for (const record of records) recordTable?.put(record, recordKey(record));
    for (const key of drop) recordTable?.delete(key);
    for (const entry of book) bookTable?.put(entry, entry.peer);
    if (license !== undefined) facts?.put(license, "license");
    if (flags !== undefined) facts?.put(flags, "flags");
    await endOf(transaction);
  }

  async #read(): Promise<Loaded | undefined> {
    const transaction = this.#database.transaction(TABLES, "readonly");
    const facts = transaction.objectStore("facts");
    const [identity, operator, cluster, license, flags, records, book] = await Promise.all([
      answerOf<Identity | undefined>(facts.get("identity")),
      answerOf<OperatorKey | undefined>(facts.get("operator")),
      answerOf<ClusterId | undefined>(facts.get("cluster")),
      answerOf<License | undefined>(facts.get("license")),
      answerOf<NodeFlags | undefined>(facts.get("flags")),
      answerOf(transaction.objectStore("records").getAll()),
      answerOf(transaction.objectStore("book").getAll()),
    ]);
    if (identity === undefined || operator === undefined || cluster === undefined || license === undefined)
      return undefined;
    return { identity, operator, cluster, license, stored: { records, book, flags: flags ?? {} } };
  }

  #write(): IDBTransaction {
    return this.#database.transaction(TABLES, "readwrite", { durability: "strict" });
  }
}

const TABLES = ["records", "book", "facts"] as const;

function answerOf<T>(request: IDBRequest<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    request.onsuccess = () => resolve(request.result);
    request.onerror = () => reject(request.error);
  });
}

function endOf(transaction: IDBTransaction): Promise<void> {
  return new Promise((resolve, reject) => {
    transaction.oncomplete = () => resolve();
    transaction.onabort = () => reject(transaction.error ?? new Error("the browser aborted the transaction"));
  });
}
