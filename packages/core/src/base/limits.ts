// Core's limits and timeouts, read as `LIMITS.name`. Units are in the names.

const SECOND_MS = 1000;
const MINUTE_MS = 60 * SECOND_MS;
const HOUR_MS = 60 * MINUTE_MS;
const DAY_MS = 24 * HOUR_MS;

// Formats and records. All peers must use the same values: they cannot converge on a record that one peer accepts and
// another refuses.
export const recordBytes = 8 * 1024;
/** The largest limit that an embedder may set for a kind of its own. */
export const largestRecordBytes = 512 * 1024;
export const frameBytes = 1024 * 1024;
export const parseDepth = 16;
export const signedDepth = 8;
/** A connectivity record that is dated further ahead is refused. */
export const versionAheadMs = 10 * MINUTE_MS;
/**
 * Other records are refused only if they are dated this far ahead. The limit advances with the clock, so an owner can
 * always write a higher version.
 */
export const recordAheadMs = 100 * 365 * DAY_MS;
/** Older records are dropped, tombstones included, except durable ones and the owner's own. */
export const retentionMs = 30 * DAY_MS;
export const servicesPerPeer = 1000;
export const unknownKindPerOwner = 256;
/** An owner's tombstone limit is this multiple of its limit for live records. */
export const tombstonesPerLive = 4;
export const routesPerService = 256;

// Local handling of records.
export const evidenceKept = 16;
export const renewFromDays = 8;
export const renewUntilDays = 14;
/** Clocks agree if they differ by this much at most. */
export const clockAgreesMs = 10 * MINUTE_MS;
/** After all clocks jump forward, a host must run this long before it erases the records that the jump made expire. */
export const erasedAfterMs = 7 * DAY_MS;
export const timeStoredEveryMs = 10 * MINUTE_MS;
/**
 * After startup, a peer renews its records once no record has arrived for `syncedAfterQuietMs`, or at the latest after
 * `syncedLatestMs` with a link.
 */
export const syncedAfterQuietMs = 3 * SECOND_MS;
export const syncedLatestMs = MINUTE_MS;
/**
 * How often a peer renews its own records and drops old records. The interval is short, so that a clock correction
 * takes effect soon.
 */
export const maintainedEveryMs = 10 * SECOND_MS;
/** How long a peer that knows other members waits for them before its first write. */
export const initialSyncMs = 10 * SECOND_MS;
/** The longest time that anti-entropy takes after a heartbeat, on a working link. */
export const antiEntropyMs = 2 * SECOND_MS;

// Connections.
export const handshakeMs = 30 * SECOND_MS;
export const pendingHandshakes = 64;
/** A replaced link is closed after this time, unless its dialler has closed it. */
export const replacedLinkMs = 10 * SECOND_MS;
export const refusalsPerMinute = 20;
/** The number of links to peers that are not members here, and how long each such peer may wait for its admission. */
export const guests = 32;
export const guestMs = MINUTE_MS;
/** How long a peer stays open to other clusters. */
export const openMs = HOUR_MS;
/** How many members an invitation names besides the inviting peer. */
export const introducedAtOnce = 3;
/** Up to this many members, each keeps a link to every other. */
export const fullMeshPeers = 32;
/**
 * Neighbours are chosen again once the membership has been quiet for `neighboursAfterMs`, or at the latest after
 * `neighboursLatestMs`. They are also checked every `neighboursCheckedEveryMs`.
 */
export const neighboursAfterMs = SECOND_MS;
export const neighboursLatestMs = 10 * SECOND_MS;
export const neighboursCheckedEveryMs = 10 * MINUTE_MS;
export const unneededLinkMs = 10 * MINUTE_MS;
/** A leaf keeps links to this many hubs. A member with no more links than this is not a hub, and keeps them all. */
export const hubsPerLeaf = 3;
/**
 * One of two neighbours dials first. The other neighbour waits between this time and twice this time before it dials.
 */
export const dialledFirstMs = 2 * SECOND_MS;
/** The delay between the dials of a peer's addresses that RFC 8305 recommends. */
export const nextAddressMs = 250;
/** How long a race waits for its last address once its first address has failed, and for a handshake's last message. */
export const dialGraceMs = 3 * SECOND_MS;
/** A link that ends sooner counts as a failed dial. */
export const shortLinkMs = 10 * SECOND_MS;
/** How often a peer without any link dials a few members: on ordinary paths, and on metered paths. */
export const aloneRedialMs = 4 * SECOND_MS;
export const meteredRedialMs = MINUTE_MS;
export const dialTries = 4;
export const dialBackoffMs = SECOND_MS;
export const unreachableRetryMs = HOUR_MS;
/** The delay before the first retry of a dead peer. The delay doubles after each try, up to an hour. */
export const probeFirstMs = MINUTE_MS;
/** The number of calls that may wait while a member without a link is dialled. */
export const waitingCalls = 64;

// Dissemination.
/** Records travel in frames of about this size. A web page is unresponsive while it applies a frame. */
export const pageChars = 16 * 1024;
/**
 * Flow control: a link may have `windowChars` characters of unconfirmed records. Batches of up to `unpacedRecords`
 * records are sent without waiting.
 */
export const windowChars = 128 * 1024;
export const unpacedRecords = 8;
export const windowPingMs = 2 * SECOND_MS;
/** New records are pushed to this many links, and offered to the others. */
export const pushLinks = 6;
/** More new records than this in one push are a burst. */
export const burstRecords = 16;
export const burstFrameEveryMs = 20;
export const pushEveryMs = 100;
export const offerAfterMs = 100;
export const offerEntries = 1024;
export const rangesPerMessage = 256;
/** A registry with fewer records sends the differing buckets whole, which saves two round trips. */
export const rangesFromRecords = 512;
/** A peer offers its own records once in this many heartbeats: many at first, and later a few in turn. */
export const ownRecordsOfferedEvery = 10;
export const ownRecordsOfferedAgain = 8;
export const ownRecordsOfferedFirst = 1024;
/** The shortest time between two comparisons with other peers. */
export const comparedEveryMs = 500;

// Failure detection.
/** How often a peer pings the member that it watches. */
export const pingEveryMs = 3 * SECOND_MS;
/** How often a backup watcher pings a member whose failure another watcher should notice first. */
export const backupPingEveryMs = 15 * SECOND_MS;
/**
 * If two peers watch each other, one of them yields the pings to the other. The yielding peer still pings this often,
 * to measure the round trip.
 */
export const yieldedPingEveryMs = 30 * SECOND_MS;
/** How late the other peer's ping may be, beyond a round trip, before the yielding peer sends its own ping. */
export const yieldSlackMs = 150;
/** The idle time before a ping if the host watches the path. Only a peer that hangs needs this ping. */
export const watchedPingAfterMs = 30 * SECOND_MS;
/** The idle time before a ping on a metered link: to a watched peer, and to any other peer as a NAT keepalive. */
export const meteredPingAfterMs = 100 * SECOND_MS;
export const meteredKeepaliveAfterMs = 4 * MINUTE_MS;
/** The minimum timeout of a ping on a metered link. A mobile modem takes a second or two to wake up. */
export const meteredPingTimeoutMs = 2 * SECOND_MS;
/** The shortest time between regular heartbeats on a metered link. */
export const meteredHeartbeatEveryMs = 15 * MINUTE_MS;
/** An unanswered ping is repeated after this time. The failure detector gives up after `pingTries` pings. */
export const pingTimeoutMs = 500;
export const pingTries = 4;
/** A slow peer's timeout is four times the duration of its last answer. That duration is capped at this value. */
export const slowestAnswerMs = 1.5 * SECOND_MS;
/** How many members must suspect a peer before it counts as dead, and the time after which fewer suffice. */
export const suspicionThreshold = 3;
export const refutedWithinMs = 20 * SECOND_MS;
export const connectivityPeers = 64;
/** A connectivity record with a summary has room for this many members without a link, and for this many entries. */
export const summaryPeers = 600;
export const entriesBesideSummary = 16;
export const connectivityEveryMs = 250;
/** A hub's reports to its leaves take at most this much of its bandwidth. */
export const leafReportBytesPerMs = 1000;
/** How long a hub waits for a leaf whose link has closed, and for all leaves, some of them metered, after its own start. */
export const leafReturnsMs = 6 * SECOND_MS;
export const allLeavesReturnMs = 90 * SECOND_MS;
/** The shortest time between reports of one peer's loss, and the longest delay of a report. */
export const lossReportedEveryMs = 30 * SECOND_MS;
export const reportSpreadMs = 400;
/**
 * Connectivity records are forwarded to `reportLinks` links. A token bucket allows a burst of `reportBurst` records,
 * and then one record every `reportEveryMs`.
 */
export const reportLinks = 12;
export const reportBurst = 8;
export const reportEveryMs = 500;
export const reportsWaiting = 16;

// Two hosts with one key.
export const duplicateReportedEveryMs = 10 * MINUTE_MS;
/**
 * The delay before the older of two links is pinged. A restart also causes a second link, but then the older link no
 * longer answers.
 */
export const duplicatePingAfterMs = 2 * SECOND_MS;

// Licenses.
export const licenseWarningMs = 30 * DAY_MS;
export const licenseGraceMs = 14 * DAY_MS;
export const licenseReadOnlyMs = 30 * DAY_MS;
/** How long a peer must run before its license's state advances one step. */
export const licenseStepAfterMs = HOUR_MS;
/** How often to check the license. A longer interval counts only as this much running time, because a clock can jump. */
export const licenseTickMs = 10 * MINUTE_MS;
/** The license's state does not change while this peer's clock differs from its neighbours' median by more than this. */
export const licenseClockTrustMs = 10 * MINUTE_MS;
/** The pause before a peer asks again for a license that a heartbeat has named. */
export const licenseAskedAgainMs = 2 * MINUTE_MS;

// Operators and vouchers.
export const voucherTtlMs = DAY_MS;
export const voucherRefreshMs = 6 * HOUR_MS;
/** How long a secret stays valid after it was replaced. */
export const secretGraceMs = DAY_MS;
export const clockToleranceMs = 5 * MINUTE_MS;
