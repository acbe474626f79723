export { HostError, type HostErrorCode, type JoinFailure } from "./base/host-error.ts";
export type { Collection } from "./collections/collection.ts";
export type { InvalidItem, Item } from "./collections/item-copy.ts";
export type { HostMethods, HostOptions, HostWarning, InviteOptions } from "./device/contract.ts";
export type { FleetMethods, FleetOptions, SharedInviteOptions } from "./fleet/contract.ts";
export { createSecret } from "./fleet/secret.ts";
export type { OpenInvite } from "./membership/invite.ts";
export type {
  Change,
  Entry,
  HostNode,
  Kinds,
  NodeMethods,
  NodeOptions,
  Operation,
  Peer,
  Records,
  SharedChange,
  SharedSchemas,
  SharedValues,
} from "./node/contract.ts";
export { defineKind, type Kind } from "./node/kind.ts";
export { type Backend, type Entries, memoryBackend } from "./store/backend.ts";
export type { Connection, PortLike, SocketLike } from "./transport/pipe.ts";
export type { ListenOptions } from "./transport/web-socket-server.ts";
