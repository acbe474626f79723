import type { ClusterNode, Input, SignedRecord } from "@arctic/core";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { Collection } from "../collections/collection.ts";
import type { Collections, SchemaOf } from "../collections/schema.ts";
import type { Backend } from "../store/backend.ts";
import type { Connection } from "../transport/pipe.ts";
import type { Member } from "./members.ts";

export interface TeamOptions<C extends Collections, Listen = never> {
  /** The shared collections. Other versions of the application may list others. */
  readonly collections: C;
  /** The store for this device's items and keys: a file, or a database of the browser. Default: memory. */
  readonly store?: string | Backend;
  /** Another member's invite. Needed once: afterwards the store knows the team. Without it the first start founds a team. */
  readonly invite?: string;
  /** Accepts connections of other members, on a port. At least one device of a team does. */
  readonly listen?: Listen;
  /** The device's name, for people. Later starts may omit it. */
  readonly name?: string;
  /** An open connection to another member, instead of or besides those by address. */
  readonly connection?: Connection;
  /** Called when this device notices something that a person has to put right. Default: `console.warn` of the message. */
  readonly onWarning?: (warning: TeamWarning) => void;
}

/** Something that a person has to put right. The team goes on as well as it can. */
export interface TeamWarning {
  /** `clock_differs` from the connected devices' clocks. `duplicate_device`: a copy of this store runs, too. */
  readonly code: "clock_differs" | "duplicate_device" | "store_failed";
  /** What is wrong, and what to do. */
  readonly message: string;
}

export interface InviteOptions {
  /**
   * `member` (default): another person. `device`: another device of yours. `admin`: a member who may invite and remove others. An admin
   * whom the founder invites can also remove the founder's devices.
   */
  readonly as?: "member" | "admin" | "device";
}

/** A team's methods and properties, without its collections. */
export interface TeamMethods {
  /** This member's id. */
  readonly me: string;
  /** This device's id. */
  readonly device: string;
  /** A text by which one device can join, once. Send it over a channel that you trust. */
  invite(options?: InviteOptions): string;
  /**
   * Removes a member with all devices, one device, or an invite that nobody has used, by its text. Unused invites of a removed member
   * or device end, too. Resolves once the removal is saved and sent to the connected devices.
   */
  remove(id: string, reason?: string): Promise<void>;
  /** All members, this one included. */
  members(): readonly Member[];
  /** Calls back when members come, go, connect or disconnect. Returns a function that unsubscribes. */
  onMembers(listener: () => void): () => void;
  /** Uses an open connection to another member: a MessagePort, a WebSocket or a WebRTC data channel. The other side accepts it. */
  connect(connection: Connection): void;
  /** Takes the other end of a connection that a member passed to `connect` or `openTeam`. */
  accept(connection: Connection): void;
  /**
   * Resolves to true once this device has a connection, and has the same items as all devices that are connected with it. Resolves to
   * false if that takes longer than `withinMs` (default: 30 seconds).
   */
  synced(withinMs?: number): Promise<boolean>;
  /** `false`: disconnects, and works offline until `true`. Pass connections of your own to `connect` again. */
  setOnline(isOnline: boolean): void;
  /**
   * Copies the store, with this device's keys, while the team runs. `openTeam({ store })` opens the copy. Replaces an earlier backup of
   * this device, and refuses to replace anything else.
   */
  backup(store: string | Backend): Promise<void>;
  /** Saves everything and disconnects. */
  close(): Promise<void>;
  /** The engine, for what this API leaves out: see @arctic/core. */
  readonly core: { readonly node: ClusterNode; feed(input: Input): SignedRecord | undefined };
}

export type Team<C extends Collections> = TeamMethods & {
  readonly [Name in keyof C]: Collection<
    StandardSchemaV1.InferInput<SchemaOf<C[Name]>>,
    StandardSchemaV1.InferOutput<SchemaOf<C[Name]>>
  >;
};
