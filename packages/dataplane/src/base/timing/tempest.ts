/**
 * The times of `tempest`.
 *
 * WireGuard repeats a handshake after 5 s, answers data within 10 s, and renews a session after 2 min. So a direct attempt
 * takes at most 5 s, silence counts only after 10 s, and a handshake is fresh for more than 2 min.
 */

/** WireGuard contacts each peer at this interval, so that the latest handshake shows whether the path works. */
export const KEEPALIVE_S = 25;

/**
 * A received packet restarts WireGuard's keepalive timer, so the end with the shorter interval sends all keepalives.
 * That end has to be the metered site, because some NATs keep a mapping only for outgoing packets (RFC 4787, section
 * 4.3). The peer may answer data ten seconds late, and the sum has to stay below the 30 s for which NATs keep a
 * mapping.
 */
export const METERED_KEEPALIVE_S = 18;

/** WireGuard renews handshakes every two minutes. A handshake older than this means that the peer is unreachable. */
export const HANDSHAKE_FRESH_MS = 180_000;

export const DEVICE_TUNNEL_TIMING = {
  /**
   * How often the devices' endpoints and handshakes are saved, so that the next process has them if this process is
   * killed.
   */
  saveEveryMs: 5_000,
};

export const ENDPOINT_SEARCH_TIMING = {
  /**
   * The time for a handshake at a direct endpoint, by the number of failed rounds. A loaded mobile path has round trips of seconds.
   * More time would not help, because WireGuard replaces its handshake after five seconds.
   */
  directMs: [1_000, 2_500, 5_000] as const,
  /** The time allowed for a handshake over the links, which may still have to be dialled. */
  overLinksMs: 6_000,
  searchMs: 25_000,
  searchingPollMs: 200,
  settledPollMs: 3_000,
};

export const PATH_MTU_TIMING = {
  answerMs: 1_000,
  /** The interval between tests of the MTU while traffic flows. */
  probeEveryMs: 15_000,
  /** How late the peer's next probe may be before this host sends its own probe. */
  sharedSlackMs: 2_000,
  silentEveryMs: 3_000,
};

export const PATH_PROBES_TIMING = {
  longestDelayMs: 15_000,
};

export const PEER_KEYS_TIMING = {
  /** If neither key has a session, the keys are tried alternately. The interval doubles each time. */
  tryMs: { first: 250, most: 60_000 } as const,
};

export const STEADY_CLOCK_TIMING = {
  /** A smaller difference between the two clocks is drift. */
  jumpMs: 1_000,
};

export const TUNNEL_CONTROLLER_TIMING = {
  watchEveryMs: 200,
  /**
   * WireGuard reports only on all peers at once, so the minimum interval between polls grows with the number of peers.
   */
  pollMsPerPeer: 2,
  /** Send several greetings: a peer roams with the first packet that arrives, but a packet may be lost. */
  greetAfterMs: [0, 50, 150],
};

export const UAPI_TIMING = {
  answerLimitMs: 60_000,
};

export const USERSPACE_WIREGUARD_TIMING = {
  startLimitMs: 60_000,
  stopLimitMs: 2_000,
  /** wireguard-go checks once a second whether an interface in another namespace is up. */
  noticeMs: 1_000,
};
