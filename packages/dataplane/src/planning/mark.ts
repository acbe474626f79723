/**
 * The packet and connection mark in the inner namespace, 32 bits:
 *
 *     ssssssss ssssssss pppppppp pppprrrr
 *     service index     peer index   role
 *
 * The role is one bit: 1 goes to Pegasus (all other bits are zero), 2 was captured at an entry, 4 may leave at an exit,
 * 8 is refused. The routing rules use only the peer index.
 */

export const TPROXY_MARK = 0x1;
export const ENTRY_ROLE = 0x2;
export const EXIT_ROLE = 0x4;
export const REFUSE_ROLE = 0x8;
/** The exit role without a peer: the host gives the connection its own address. */
export const MASQUERADE_MARK = 0x4;
/** The bit of conntrack's labels that says the same in the host's namespace. */
export const MASQUERADE_LABEL = 121;
export const PEER_MASK = 0x0000fff0;

export const MAX_PEER_INDEX = 0xfff;
export const MAX_SERVICE_INDEX = 0xffff;

export const serviceMark = (serviceIndex: number, peerIndex: number, role: number): number =>
  serviceIndex * 0x10000 + peerIndex * 0x10 + role;

/** Pegasus sends the first packet of a connection again with this mark to have the kernel refuse it. */
export const REFUSED_MARK = serviceMark(MAX_SERVICE_INDEX, 0, TPROXY_MARK);

/** Stands for several services until the client's address has decided between them. It names no peer. */
export const sharedMark = (number: number): number => serviceMark(number, 0, ENTRY_ROLE);

export const peerMark = (peerIndex: number): number => peerIndex * 0x10;

export const markText = (mark: number): string => `0x${mark.toString(16).padStart(8, "0")}`;
