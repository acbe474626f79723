export { TeamError, type TeamErrorCode } from "./base/team-error.ts";
export type { Collection } from "./collections/collection.ts";
export type { InvalidItem, Item } from "./collections/items.ts";
export type { CollectionOptions, Collections } from "./collections/schema.ts";
export { type Backend, type Entries, memoryBackend } from "./store/backend.ts";
export type { InviteOptions, Team, TeamMethods, TeamOptions, TeamWarning } from "./team/contract.ts";
export type { Member, TeamDevice } from "./team/members.ts";
export type { Connection, PortLike, SocketLike } from "./transport/pipe.ts";
