// Core's limits and timeouts, read as `LIMITS.name`. Units are in the names. Exported one by one, so that bundlers
// drop unused ones. This file imports nothing and holds only numbers, so that bundlers put each value where it is used.

const SECOND_MS = 1000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

// Formats and records. These must be equal on all peers: they never converge on a record that one accepts and another refuses.
export const recordBytes = 8 * 1024;
/** The largest limit that an embedder may set for a kind of its own. */
export const largestRecordBytes = 512 * 1024;
export const frameBytes = 1024 * 1024;
export const parseDepth = 16;
export const signedDepth = 8;
/** A connectivity record that is dated further ahead is refused. */
export const versionAheadMs = 10 * MINUTE_MS;
/** Any other record is refused only this far ahead. The limit moves on, so its owner can always write a higher version. */
export const recordAheadMs = 100 * 365 * DAY_MS;
/** Older records are dropped, tombstones included, except durable ones and the owner's own. */
export const retentionMs = 30 * DAY_MS;
export const servicesPerPeer = 1000;
export const unknownKindPerOwner = 256;
/** An owner may have this many times as many tombstones as live records. */
export const tombstonesPerLive = 4;
export const routesPerService = 256;

// Local handling of records.
export const evidenceKept = 16;
export const renewFromDays = 8;
export const renewUntilDays = 14;
/** Clocks agree if they differ by this much at most. */
export const clockAgreesMs = 10 * MINUTE_MS;
/** How long a host must run after a leap of all clocks before it erases the records that expired by it. */
export const erasedAfterMs = 7 * DAY_MS;
export const timeStoredEveryMs = 10 * MINUTE_MS;
/** After a start a peer renews records once no record has arrived for this long, or after the longer time with a link. */
export const syncedAfterQuietMs = 3 * SECOND_MS;
export const syncedLatestMs = MINUTE_MS;
/** How often a peer renews its own records and drops old ones. So a corrected clock has its effect soon. */
export const maintainedEveryMs = 10 * SECOND_MS;
/** How long a peer that knows other members waits for them before its first write. */
export const initialSyncMs = 10 * SECOND_MS;
/** The longest time for anti-entropy after a heartbeat, on a link that works. */
export const antiEntropyMs = 2 * SECOND_MS;

// Connections.
export const handshakeMs = 30 * SECOND_MS;
export const pendingHandshakes = 64;
/** A replaced link is closed after this time, unless its dialler has closed it. */
export const replacedLinkMs = 10 * SECOND_MS;
export const refusalsPerMinute = 20;
/** Links to peers that are not members here, and how long each may wait for its admission. */
export const guests = 32;
export const guestMs = MINUTE_MS;
/** How long a peer stays open to other clusters. */
export const openMs = HOUR_MS;
/** How many members an invitation names besides the inviting one. */
export const introducedAtOnce = 3;
/** Up to this many members, each keeps a link to every other. */
export const fullMeshPeers = 32;
/** How long to wait for more members before neighbours are chosen again, how long in all, and how often to check them. */
export const neighboursAfterMs = SECOND_MS;
export const neighboursLatestMs = 10 * SECOND_MS;
export const neighboursCheckedEveryMs = 10 * MINUTE_MS;
export const unneededLinkMs = 10 * MINUTE_MS;
/** Of two neighbours one dials. The other one waits this long, or up to twice as long. */
export const dialledFirstMs = 2 * SECOND_MS;
export const dialTries = 4;
export const dialBackoffMs = SECOND_MS;
export const unreachableRetryMs = HOUR_MS;
/** When a peer first tries a dead one again. Each pause is twice as long as the last, up to an hour. */
export const probeFirstMs = MINUTE_MS;
/** Calls to a member without a link wait for its dial. */
export const waitingCalls = 64;

// Dissemination.
/** Records travel in frames of about this size. A web page cannot answer its user while it applies one. */
export const pageChars = 16 * 1024;
/** Flow control: this many characters of records may be on a link unconfirmed. This few records never wait. */
export const windowChars = 128 * 1024;
export const unpacedRecords = 8;
export const windowPingMs = 2 * SECOND_MS;
/** New records are pushed to this many links, and offered to the others. */
export const pushLinks = 6;
export const pushEveryMs = 100;
export const offerAfterMs = 100;
export const offerEntries = 1024;
/** After every so many heartbeats a peer offers all its own records. */
export const ownRecordsOfferedEvery = 10;
/** The shortest time between two comparisons with other peers. */
export const comparedEveryMs = 500;

// Failure detection.
/** How often a peer pings the one that it watches. */
export const pingEveryMs = 3 * SECOND_MS;
/** How often it pings one that another member should notice first. */
export const backupPingEveryMs = 15 * SECOND_MS;
/** Of two peers that watch each other, one leaves the pings to the other. It still pings this often, to measure the round trip. */
export const yieldedPingEveryMs = 30 * SECOND_MS;
/** How late the other peer's ping may be, beyond a round trip, before the peer that yields sends its own. */
export const yieldSlackMs = 150;
/** The silence before a ping on a metered link: to a watched peer, and to any other, so that NATs keep the connection. */
export const meteredPingAfterMs = 100 * SECOND_MS;
export const meteredKeepaliveAfterMs = 4 * MINUTE_MS;
/** The least timeout of such a ping. A mobile modem takes a second or two to wake up. */
export const meteredPingTimeoutMs = 2 * SECOND_MS;
/** The shortest time between regular heartbeats on a metered link. */
export const meteredHeartbeatEveryMs = 15 * MINUTE_MS;
/** An unanswered ping is repeated after this time. The failure detector gives up after `pingTries` pings. */
export const pingTimeoutMs = 500;
export const pingTries = 4;
/** A slow peer gets four times as long as its last answer took. That time is capped at this value. */
export const slowestAnswerMs = 1.5 * SECOND_MS;
/** How many members must suspect a peer before it counts as dead. */
export const suspicionThreshold = 3;
export const connectivityPeers = 64;
export const connectivityEveryMs = 250;
/** The shortest time between reports of one peer's loss, and the longest delay of a report. */
export const lossReportedEveryMs = 30 * SECOND_MS;
export const reportSpreadMs = 400;
/** Connectivity records are passed on to this many links: some at once, and then one in this time. */
export const reportLinks = 12;
export const reportBurst = 8;
export const reportEveryMs = 500;
export const reportsWaiting = 16;

// Operators and vouchers.
export const voucherTtlMs = DAY_MS;
export const voucherRefreshMs = 6 * HOUR_MS;
/** How long a secret works after another one replaced it. */
export const secretGraceMs = DAY_MS;
export const clockToleranceMs = 5 * MINUTE_MS;
