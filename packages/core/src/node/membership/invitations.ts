import type { Rejection } from "../../base/rejection.ts";
import type { MessageOf } from "../../gossip/message.ts";
import type { PeerId } from "../../identity/id.ts";
import type { SignedRecord } from "../../registry/record.ts";
import type { Greeting } from "../../trust/handshake.ts";
import type { LinkId } from "../contract/input.ts";

export type Invitation = NonNullable<MessageOf<"proof">["invitation"]>;

/** The operations that a handshake needs to invite a peer into this cluster, or to follow an invitation. */
export interface Invitations {
  invite(peer: PeerId, admission: SignedRecord): Invitation;
  refusedBy(peer: PeerId): void;
  acceptedBy(admission: SignedRecord): void;
  invited(by: Greeting, invitation: Invitation, from: LinkId): Rejection | undefined;
}
