/** The times of `dhcp`. */

export const DHCP_CLIENT_TIMING = {
  releaseLimitMs: 3_000,
};

export const LEASED_ADDRESSES_TIMING = {
  restartAfterMs: 1_000,
  /** The remaining lease time to assume for an address whose lease is not stored. */
  unknownLeaseMs: 3_600_000,
  checkEveryMs: 1_000,
};
