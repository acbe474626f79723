export type { Collection, CollectionOptions, Collections, InvalidItem, Item } from "@arctic/host/internal";
export {
  type Backend,
  type Connection,
  type Entries,
  type InviteOptions,
  type JoinFailure,
  type ListenOptions,
  memoryBackend,
  type OpenInvite,
  type PortLike,
  type SocketLike,
} from "@arctic/host/internal";
export { TeamError, type TeamErrorCode } from "./base/team-error.ts";
export type { Team, TeamMethods, TeamOptions, TeamWarning } from "./team/contract.ts";
export type { Member, TeamDevice } from "./team/members.ts";
