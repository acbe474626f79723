/** The internals on which @arctic/team is built. They are not for applications, and may change in any version. */
export { clock } from "./base/clock.ts";
export { HostError, type HostErrorCode, type JoinFailure } from "./base/host-error.ts";
export { Listeners } from "./base/listeners.ts";
export { checkedJson, validate } from "./base/schema.ts";
export { stable } from "./base/stable.ts";
export { type Collection, type CollectionHost, openCollection } from "./collections/collection.ts";
export type { InvalidItem, Item } from "./collections/item-copy.ts";
export { kindsOf, RELAY_RULES } from "./collections/item-record.ts";
export { PackedDeletions, pageKind, READS_PAGES } from "./collections/packed-deletions.ts";
export { packerOf } from "./collections/packer.ts";
export {
  type CollectionOptions,
  type Collections,
  checkCollection,
  optionsOf,
  type SchemaOf,
} from "./collections/schema.ts";
export type { HostMethods, HostOptions, HostWarning, InviteOptions } from "./device/contract.ts";
export type { Device } from "./device/device.ts";
export { openDevice } from "./device/open-device.ts";
export { checkedOptions } from "./device/options.ts";
export type { Platform } from "./device/platform.ts";
export type { OpenInvite } from "./membership/invite.ts";
export { isAdmin } from "./membership/keys.ts";
export { nameOf } from "./node/peers.ts";
export { type Backend, type Entries, memoryBackend } from "./store/backend.ts";
export type { Connection, PortLike, SocketLike } from "./transport/pipe.ts";
export type { ListenOptions } from "./transport/web-socket-server.ts";
