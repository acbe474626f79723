/** Matches packets of connections that already belong to a transparent socket. */
export const DIVERT_CHAIN = `chain divert {
    type filter hook prerouting priority mangle - 1; policy accept;
    meta l4proto tcp socket transparent 1 socket wildcard 0 meta mark set 0x1 accept
  }`;
