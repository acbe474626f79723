/**
 * What a peer's Pegasus can do, by the version of the link protocol that ALPN has negotiated. Release 0.2 speaks version
 * 2, 0.3 version 3, 0.4 version 4, and 0.5 and 0.6 version 5. See docs/reference/compatibility.md.
 */

/** The supported versions, newest first. */
export const LINK_VERSIONS = [7, 6, 5, 4, 3, 2] as const;
export type LinkVersion = (typeof LINK_VERSIONS)[number];

export interface LinkCapabilities {
  /** Since version 3: a link carries numbered segments, so it can carry any channel, and padding. */
  readonly hasSegments: boolean;
  /** Since version 3: a session can use several uplinks at once, and move data away from a dead uplink. */
  readonly usesSeveralUplinks: boolean;
  /** Since version 3: flows share a pool of credit. */
  readonly poolsCredit: boolean;
  /** Since version 3: the peer lets idle links stay closed, instead of dialling back at once. */
  readonly letsLinksRest: boolean;
  /** Since version 4: a session can have several channels for short messages. */
  readonly hasMessageChannels: boolean;
  /** Since version 5: the frames ENDPOINT and ABORT. */
  readonly hasLivenessFrames: boolean;
  /** Since version 5: the exit accepts any allowed TCP connection from the tunnel. */
  readonly acceptsTunnelledTcp: boolean;
  /** Since version 6: the frame ENDING. */
  readonly announcesEnds: boolean;
  /** Since version 6: the exit can test a server without completing the handshake. */
  readonly testsHandshakes: boolean;
  /** Since version 7: the frames NEED, EXTRA and PADDING. */
  readonly followsPath: boolean;
}

export function capabilitiesOf(version: LinkVersion): LinkCapabilities {
  return {
    hasSegments: version >= 3,
    usesSeveralUplinks: version >= 3,
    poolsCredit: version >= 3,
    letsLinksRest: version >= 3,
    hasMessageChannels: version >= 4,
    hasLivenessFrames: version >= 5,
    acceptsTunnelledTcp: version >= 5,
    announcesEnds: version >= 6,
    testsHandshakes: version >= 6,
    followsPath: version >= 7,
  };
}
