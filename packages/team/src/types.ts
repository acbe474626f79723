export {
  type Backend,
  type Connection,
  type Entries,
  type InviteOptions,
  type JoinFailure,
  type ListenOptions,
  memoryBackend,
  type PortLike,
  type SocketLike,
} from "@arctic/host/internal";
export { TeamError, type TeamErrorCode } from "./base/team-error.ts";
export type { Collection } from "./collections/collection.ts";
export type { InvalidItem, Item } from "./collections/item-copy.ts";
export type { CollectionOptions, Collections } from "./collections/schema.ts";
export type { Team, TeamMethods, TeamOptions, TeamWarning } from "./team/contract.ts";
export type { Member, TeamDevice } from "./team/members.ts";
