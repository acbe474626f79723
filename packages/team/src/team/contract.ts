import type { Collection, Collections, HostMethods, HostOptions, HostWarning, SchemaOf } from "@arctic/host/internal";
import type { StandardSchemaV1 } from "@standard-schema/spec";
import type { Member } from "./members.ts";

/** The options of `openTeam`. */
export interface TeamOptions<C extends Collections, Listen = never> extends HostOptions<Listen> {
  /** The shared collections. Other versions of the application may list different collections. */
  readonly collections: C;
}

/** A problem that a person has to fix. The team keeps running as well as it can. */
export type TeamWarning = HostWarning;

/** A team's methods and properties, without its collections. */
export interface TeamMethods extends HostMethods {
  /** This member's id. */
  readonly me: string;
  /** This device's id. The tabs that share a store are one device. */
  readonly device: string;
  /**
   * All members, this one included. Returns the same list until something changes.
   * @example
   * ```ts
   * const members = useSyncExternalStore(team.onMembers, team.members);
   * ```
   */
  members(): readonly Member[];
  /** Calls the listener when members join, leave, connect or disconnect. Returns a function that unsubscribes. */
  onMembers(listener: () => void): () => void;
}

/** An open team, with a property for each of its collections. */
export type Team<C extends Collections> = TeamMethods & {
  readonly [Name in keyof C]: Collection<
    StandardSchemaV1.InferInput<SchemaOf<C[Name]>>,
    StandardSchemaV1.InferOutput<SchemaOf<C[Name]>>
  >;
};
